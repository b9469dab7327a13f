/** Keeps the hub's signed lists, and shows them and the certificates when a restored hub asks. */

import { encodeBase64url } from '@rollcall/core/bytes';
import { isRollcallError } from '@rollcall/core/errors';
import { comparePositions, type ListKind, listKinds, verifyList } from '@rollcall/core/internal/signed-lists';
import type { JsonValue } from '@rollcall/core/json';
import type { HeartbeatBody } from '@rollcall/protocol';
import type { ShownCertificates } from '../state/agent-state.ts';
import type { Certificates } from '../state/certificates.ts';
import type { DurableState } from '../state/durable-state.ts';

/** Returns the same state unless a list is valid and newer. */
export function keepLists(
  durable: DurableState,
  received: { readonly [Kind in ListKind]?: JsonValue | undefined },
): DurableState {
  return listKinds.reduce((state, kind) => keepList(state, kind, received[kind]), durable);
}

function keepList(durable: DurableState, kind: ListKind, signed: JsonValue | undefined): DurableState {
  if (signed === undefined) return durable;
  try {
    const trusted = { hubRoot: durable.hubRoot, highestSerial: durable.hubKeySerial };
    const { epoch, sequence, hubKeySerial, content } = verifyList(kind, signed, trusted);
    const held = durable.signedLists?.[kind];
    const list = { epoch, sequence, hubKeySerial, json: JSON.stringify(signed) };
    const isNewer = held === undefined || (hubKeySerial - held.hubKeySerial || comparePositions(list, held)) > 0;
    // Until an operator accepts a restore, another one may need the list from before.
    if (!isNewer || content['isProvisional'] === true) return durable;
    return { ...durable, signedLists: { ...durable.signedLists, [kind]: list } };
  } catch (error) {
    // An outdated hub key already shows in the refused statements.
    if (isRollcallError(error)) return durable;
    throw error;
  }
}

export function reportLists(
  { signedLists, hubKeySerial }: DurableState,
  asked: readonly ListKind[] | undefined,
): Pick<HeartbeatBody, 'lists' | 'shownLists'> {
  const lists: NonNullable<HeartbeatBody['lists']> = {};
  const shownLists: NonNullable<HeartbeatBody['shownLists']> = {};
  for (const kind of listKinds) {
    const held = signedLists?.[kind];
    if (held === undefined) continue;
    // The hub must sign the list again. If a restore has lost that key, it first takes back the lockouts.
    const hasFormerKey = held.hubKeySerial < hubKeySerial;
    if (hasFormerKey && kind !== 'lockouts') continue;
    lists[kind] = { epoch: held.epoch, sequence: held.sequence, ...(hasFormerKey && { hasFormerKey }) };
    if (asked?.includes(kind)) shownLists[kind] = held.json;
  }
  return { lists, ...(asked && { shownLists }) };
}

/** Answers a restored hub that asks for the certificates of this host's programs. */
export function showCertificates(certificates: Certificates): ShownCertificates {
  return [...certificates].flatMap(([use, { current }]) => {
    const leaf = current?.chain[0];
    return use === 'client' || leaf === undefined ? [] : [{ use, certificate: encodeBase64url(leaf) }];
  });
}
