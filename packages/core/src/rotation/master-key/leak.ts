/** What an attacker with a leaked version can still do, and until when. Tests compare this with the real verifiers. */
import { isWindowOpen } from '../model/window.ts';

export type LeakAct =
  // With a version of the master key. The first six are the purposes of the keys that are derived from it.
  | 'command'
  | 'heartbeat'
  | 'session'
  | 'terminal'
  | 'invite'
  | 'sso'
  | 'derive_new_version'
  | 'read_delivery'
  | 'join_as_invited_host'
  | 'get_certificate'
  | 'hold_first_use_pin'
  // With a shared token.
  | 'use_token'
  | 'heartbeat_without_credential'
  | 'read_new_version'
  | 'be_host_with_credential'
  | 'use_token_at_suspended_host'
  // With a key of the certificate authority.
  | 'forge_certificate'
  | 'use_forged_at_hub'
  | 'use_forged_with_old_bundle'
  // With any of them.
  | 'replace_pin';

export interface LeakFact {
  readonly act: LeakAct;
  /** `may`: it depends on earlier events, so an operator has to check the hosts. */
  readonly verdict: 'can' | 'cannot' | 'may';
  /** When this ends by the hub's clock; `null` if it never began or has no end. */
  readonly untilMs: number | null;
}

interface LeakTable {
  /** Possible until the hub refuses the old version. The worst comes first. */
  readonly whileAccepted: readonly LeakAct[];
  /** Impossible, because bearers change no trust and secrets are encrypted to pinned keys. */
  readonly never: readonly LeakAct[];
  readonly perhaps: readonly LeakAct[];
}

const ofMaster: LeakTable = {
  whileAccepted: ['command', 'heartbeat', 'session', 'terminal', 'invite', 'sso'],
  never: ['derive_new_version', 'read_delivery', 'replace_pin', 'join_as_invited_host', 'get_certificate'],
  perhaps: ['hold_first_use_pin'],
};

const ofToken: LeakTable = {
  whileAccepted: ['use_token', 'heartbeat_without_credential'],
  never: ['read_new_version', 'be_host_with_credential', 'replace_pin'],
  perhaps: ['use_token_at_suspended_host'],
};

const ofAuthority: LeakTable = {
  whileAccepted: ['forge_certificate'],
  never: ['use_forged_at_hub', 'read_delivery', 'replace_pin'],
  perhaps: ['use_forged_with_old_bundle'],
};

const tables = { master: ofMaster, token: ofToken, authority: ofAuthority };

/** `acceptedUntilMs`: when the hub refuses the old version, by its clock; `null`: it refuses it already. */
export function whatAttackerCanStillDo(
  secret: 'master' | 'token' | 'authority',
  acceptedUntilMs: number | null,
  nowMs: number,
): readonly LeakFact[] {
  const { whileAccepted, never, perhaps } = tables[secret];
  const isOpen = isWindowOpen(acceptedUntilMs, nowMs);
  return [
    ...whileAccepted.map((act): LeakFact => {
      return isOpen ? { act, verdict: 'can', untilMs: acceptedUntilMs } : { act, verdict: 'cannot', untilMs: null };
    }),
    ...never.map((act): LeakFact => ({ act, verdict: 'cannot', untilMs: null })),
    ...perhaps.map((act): LeakFact => ({ act, verdict: 'may', untilMs: null })),
  ];
}
