/** Describes what an attacker can still do after a leak, to help the operator choose a deadline. */

import { AUTHORITY, type LeakAct, type LeakFact, whatAttackerCanStillDo } from '@rollcall/core/rotation';
import { formatInstant, printable } from '@rollcall/core/wording';
import type { RotationStatus } from '@rollcall/protocol';
import { isRefusedAtIssuer } from './issuer.ts';
import { indented, type View, wrap } from './page.ts';

/** Rollcall derives these keys but never uses them. They matter only to a fleet whose programs do. */
const APPLICATION_KEYS = 'compute any other derived keys that your own programs use';

/** Each completes "an attacker can", "cannot" or "may". */
const sentences: Readonly<Record<LeakAct, string>> = {
  command: 'send commands to hosts that do not have version {new} yet',
  heartbeat: 'impersonate any active host, in heartbeats and to services that ask the agent to check a token',
  session: APPLICATION_KEYS,
  terminal: APPLICATION_KEYS,
  invite: APPLICATION_KEYS,
  sso: APPLICATION_KEYS,
  derive_new_version: 'derive any key from version {new}, which is random',
  read_delivery: 'read deliveries, which are encrypted to the host keys',
  replace_pin: 'replace the pinned key of a host',
  join_as_invited_host: 'join as an invited host without its join token',
  get_certificate: 'get a certificate without the host key',
  hold_first_use_pin:
    'own a host key that was pinned on first use and is not confirmed yet (see `rollcall pin confirm`)',
  forge_certificate: 'present any identity to programs that use the current trust bundle',
  use_forged_at_hub: 'authenticate at the hub, which accepts only certificates that it recorded',
  use_forged_with_old_bundle: 'be accepted by programs that still have the old root, for example on offline hosts',
  use_token: 'call everything that accepts the token, under any name',
  heartbeat_without_credential: 'send heartbeats as any host that uses only the shared token',
  read_new_version: 'read version {new}, unless they control a verifier URL or a host that receives that version',
  be_host_with_credential: 'authenticate as a host that has its own credential',
  use_token_at_suspended_host: 'be accepted by a machine that was paused past the deadline, until its next heartbeat',
};

export function attackerFacts(status: RotationStatus, nowMs: number): readonly LeakFact[] {
  const { rotation, verifyUntil } = status;
  const acceptedUntilMs = verifyUntil === null ? null : Date.parse(verifyUntil);
  if (rotation.secret === AUTHORITY) return whatAttackerCanStillDo(AUTHORITY, acceptedUntilMs, nowMs);
  const facts = whatAttackerCanStillDo(rotation.terms === undefined ? 'master' : 'token', acceptedUntilMs, nowMs);
  if (status.issuer === undefined && status.expires === undefined) return facts;
  // Only another system checks this credential, and it knows nothing of the deadline.
  const isRefused = isRefusedAtIssuer(status);
  return facts.map((fact) => {
    if (fact.act === 'heartbeat_without_credential') return { ...fact, verdict: 'cannot', untilMs: null };
    return fact.act === 'use_token' && fact.verdict === 'cannot' && !isRefused ? { ...fact, verdict: 'may' } : fact;
  });
}

export function formatAttacker(status: RotationStatus, view: View): string[] {
  const { rotation, verifyUntil } = status;
  const facts = attackerFacts(status, view.nowMs);
  const words = status.use === 'signs' ? { ...sentences, use_token: 'forge sessions and other signatures' } : sentences;
  const listed = (verdict: LeakFact['verdict']) => {
    const texts = new Set(facts.filter((fact) => fact.verdict === verdict).map(({ act }) => words[act]));
    return [...texts].flatMap((text) => bullet(text.replace('{new}', String(rotation.to)), view));
  };
  const can = listed('can');
  const old = `${printable(rotation.secret)} version ${rotation.from}`;
  const until = `Until ${formatInstant(verifyUntil, view.nowMs)} an attacker with ${old} can:`;
  return [
    ...(can.length === 0
      ? [view.style.good(`The hub no longer accepts ${old}.`)]
      : [...wrap(until, view.width).map(view.style.warn), ...can]),
    'An attacker cannot:',
    ...listed('cannot'),
    'An attacker may:',
    ...listed('may'),
  ];
}

function bullet(text: string, view: View): string[] {
  return indented(text, view, 4).map((line, at) => (at === 0 ? `  - ${line.slice(4)}` : line));
}
