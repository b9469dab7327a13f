import type { Participant, RegisteredHost } from '@rollcall/core/rotation';

/** The fields of a participant that is no host. */
export function emptyParticipant(
  id: string,
): RegisteredHost & Pick<Participant, 'sends' | 'isReleased' | 'isClosed' | 'probedBy' | 'tokenFiles' | 'scan'> {
  return {
    id,
    status: 'active',
    fresh: true,
    lastSeenAtMs: null,
    pin: 'usable',
    unusableKey: false,
    pendingPins: 0,
    holdsMaster: false,
    provenVersion: null,
    sendsOld: false,
    switched: false,
    disabled: false,
    refusal: null,
    unreadable: [],
    sends: false,
    isClosed: false,
    isReleased: false,
    probedBy: 'hub',
    tokenFiles: [],
    scan: null,
  };
}
