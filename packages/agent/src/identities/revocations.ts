/** Asks for the hub's revocation list, and accepts only a newer one. */
import { isRollcallError } from '@rollcall/core/errors';
import { verifyList } from '@rollcall/core/internal/signed-lists';
import type { JsonValue } from '@rollcall/core/json';
import type { ListedIssuer } from '@rollcall/core/keys';
import { mergeRevoked, parseRevocationList, REVOCATIONS } from '@rollcall/core/keys';
import type { HeartbeatBody } from '@rollcall/protocol';
import { readCrlSerials } from '@rollcall/x509/internal/crl';
import type { AgentState, LogAction, Moment } from '../state/agent-state.ts';
import type { DurableState, HeldRevocations } from '../state/durable-state.ts';
import { wantedCertificates } from './certificates.ts';
import { peerChecksOf } from './peer-checks.ts';

/** A host without programs that check peers asks for no list. A report with `revocations` says that it has some. */
export function reportRevocations(state: AgentState, now: Moment): Pick<HeartbeatBody, 'revocations' | 'reloading'> {
  const isNeeded =
    now.reports?.revocations !== undefined || wantedCertificates(state, now).some((use) => use !== 'client');
  if (!isNeeded) return {};
  const { revocations: held, hubKeySerial, bundle } = state.durable;
  if (held === undefined) return { revocations: 0 };
  // A rotation must wait, because programs refuse an intermediate until they have its CRL and its key.
  const lacksAuthority = held.bundle !== bundle?.id || held.issuers.at(-1)?.crl === '';
  // An attacker with a replaced hub key may have signed another list under the right number.
  return {
    revocations: held.hubKeySerial < hubKeySerial ? 0 : held.sequence,
    ...(lacksAuthority && { reloading: true }),
  };
}

/** Returns the same state if the list is absent, invalid or not newer. */
export function applyRevocations(
  durable: DurableState,
  signed: JsonValue | undefined,
): { readonly next: DurableState; readonly logs: readonly LogAction[] } {
  try {
    const revocations = signed === undefined ? undefined : verifyNewerList(durable, signed);
    return { next: revocations === undefined ? durable : { ...durable, revocations }, logs: [] };
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    const message =
      'the agent rejected a revocation list and keeps its current list; look up the code in docs/reference/errors.md';
    return { next: durable, logs: [{ type: 'log', level: 'warn', message, fields: { code: error.code } }] };
  }
}

function verifyNewerList(durable: DurableState, json: JsonValue): HeldRevocations | undefined {
  const trusted = { hubRoot: durable.hubRoot, highestSerial: durable.hubKeySerial };
  const { content, epoch, hubKeySerial, timeMs } = verifyList(REVOCATIONS, json, trusted);
  const list = parseRevocationList(content);
  // The issuers of another bundle may include a leaked one, or lack the current one.
  if (list.bundle !== durable.bundle?.id) return undefined;
  const held = durable.revocations;
  const lead = held && (hubKeySerial - held.hubKeySerial || epoch - held.epoch || list.sequence - held.sequence);
  if (lead !== undefined && lead <= 0) return undefined;
  const kept = held?.hubKeySerial === hubKeySerial ? held : undefined;
  const merged = { ...list, revoked: mergeRevoked(kept?.revoked ?? [], list.revoked, timeMs), hubKeySerial, epoch };
  const next = kept === undefined ? merged : { ...merged, issuers: keepStricterCrls(kept, merged) };
  // Refuses a list that the agent could not write for programs.
  peerChecksOf(next);
  return next;
}

/**
 * A restored hub may send a CRL that lacks revocations, for example while its KMS is down. An agent cannot merge CRLs.
 * The issuers of `next`. Each keeps its former CRL if the new one only forgets certificates that are still revoked.
 */
function keepStricterCrls(held: HeldRevocations, next: HeldRevocations): readonly ListedIssuer[] {
  const revoked = new Set(next.revoked.map(([serial]) => serial));
  // Within an epoch, a revocation that is not final leaves the list because its host is back.
  const lifted = held.revoked.filter(([serial, , isFinal]) => !isFinal && !revoked.has(serial));
  return next.issuers.map((issuer) => {
    const former = held.issuers.find(({ certificate }) => certificate === issuer.certificate);
    if (former === undefined || former.crl === issuer.crl) return issuer;
    const had = readCrlSerials(Buffer.from(former.crl, 'base64url'));
    const has = readCrlSerials(Buffer.from(issuer.crl, 'base64url'));
    const forgets = issuer.crl === '' || next.revoked.some(([serial]) => had(serial) && !has(serial));
    const adds = next.revoked.some(([serial]) => has(serial) && !had(serial));
    const lifts = issuer.crl !== '' && held.epoch === next.epoch && lifted.some(([serial]) => had(serial));
    return forgets && !adds && !lifts ? { ...issuer, anchor: former.anchor, crl: former.crl } : issuer;
  });
}
