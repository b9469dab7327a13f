/**
 * Finds the callers that no rotation can give the next version. The search can miss a copy, but a server still sees the
 * program that uses it.
 */
import { isComposeUnit } from '../../units/containers.ts';
import { isWorkload } from '../../wording/workloads.ts';
import { type Caller, reporterOf, UNVERIFIED_PROBE } from '../evidence/callers.ts';
import type { Participant } from '../model/participant.ts';

export interface UnconnectedCaller extends Pick<Caller, 'address' | 'userAgent' | 'atMs'> {
  /** `null` if no host, or several, send their heartbeats from the caller's address. */
  readonly host: string | null;
}

type Host = Pick<Participant, 'id' | 'kind' | 'tokenFiles' | 'seesUnits'>;

/** Databases also report a Unix socket or the name `localhost`. */
const LOCAL_ADDRESS = /^(?:(?:::ffff:)?127\.|::1$|\[?local|\/|$)/;

/** A database may count logins without their origin. */
const UNKNOWN_ADDRESS = 'unknown';

/**
 * Returns the callers whose last request had one of the `accepted` versions, and came from a host on which no program is
 * connected. `callers` must have their `place`, and be sorted with the newest first.
 */
export function findUnconnectedCallers(
  callers: readonly Caller[],
  participants: readonly Host[],
  accepted: readonly number[],
): UnconnectedCaller[] {
  const connected = new Set(participants.filter(mayHaveProgram).map(({ id }) => id));
  const known = new Set(participants.map(({ id }) => id));
  const latest = [...Map.groupBy(callers, ({ address, userAgent }) => `${address}\n${userAgent}`).values()];
  return latest.flatMap(([caller]) => {
    if (caller === undefined || !accepted.includes(caller.version)) return [];
    const { address, userAgent, atMs } = caller;
    // A pod gets the secret from a store, whatever its node is.
    if (userAgent === UNVERIFIED_PROBE || isWorkload(address) || address === UNKNOWN_ADDRESS) return [];
    // MySQL reports a name instead of an address.
    const host = hostOf(caller) ?? (known.has(address) ? address : null);
    return host !== null && connected.has(host) ? [] : [{ host, address, userAgent, atMs }];
  });
}

/** An agent without systemd may run as a library, which needs no token file. */
function mayHaveProgram({ kind, tokenFiles, seesUnits }: Host): boolean {
  return kind === 'host' && (tokenFiles?.length !== 0 || seesUnits !== true);
}

function hostOf(caller: Caller): string | null {
  // An issuer names the containers of its own host after their services.
  const isOwnContainer = isComposeUnit(caller.address) && reporterOf(caller).startsWith('issuer:');
  const local =
    isOwnContainer || LOCAL_ADDRESS.test(caller.address) ? reporterOf(caller).replace(/^issuer:/, '') : undefined;
  return caller.host ?? caller.place ?? local ?? null;
}
