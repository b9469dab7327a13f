/** A list is too long for a statement, so the statement has its digest. Hosts keep both, for a hub that is restored. */
import { hash } from 'node:crypto';
import * as decode from '../decode.ts';
import { RollcallError } from '../errors.ts';
import { type JsonObject, type JsonValue, parseJson } from '../json.ts';
import { limits } from '../limits.ts';
import type { HubKey } from './hub-key.ts';
import { signStatement, verifyStatement } from './statement.ts';

export const listKinds = ['revocations', 'lockouts'] as const;
export type ListKind = (typeof listKinds)[number];

export type ListPosition = { readonly epoch: number; readonly sequence: number };

export interface VerifiedList extends ListPosition {
  readonly hubKeySerial: number;
  readonly timeMs: number;
  readonly content: JsonObject;
}

/** Returns JSON. */
export function signList(
  kind: ListKind,
  content: { readonly sequence: number },
  { hubKey, epoch, nowMs }: { readonly hubKey: HubKey; readonly epoch: number; readonly nowMs: number },
): string {
  const list = JSON.stringify(content);
  const body = { sha256: hash('sha256', list, 'hex') };
  const time = new Date(nowMs).toISOString();
  return JSON.stringify({ statement: signStatement({ kind, body, epoch, time, hubKey }), list });
}

const signedList = decode.object({ list: decode.text(limits.responseMaxBytes), statement: decode.unchecked });

/** Throws like `verifyStatement`, or `malformed_json`. The caller checks the position. */
export function verifyList(
  wanted: ListKind,
  json: JsonValue,
  trusted: { readonly hubRoot: Uint8Array; readonly highestSerial: number },
): VerifiedList {
  const { list: text, statement = null } = signedList(json, wanted);
  const { kind, body, epoch, hubKeySerial, timeMs } = verifyStatement(statement, trusted);
  if (kind !== wanted || body['sha256'] !== hash('sha256', text, 'hex')) throw new RollcallError('bad_signature');
  const content = decode.anyObject(parseJson(text), wanted);
  return { epoch, sequence: decode.integer()(content['sequence'], 'sequence'), hubKeySerial, timeMs, content };
}

/** Positive if `a` is later. */
export function comparePositions(a: ListPosition, b: ListPosition): number {
  return a.epoch - b.epoch || a.sequence - b.sequence;
}

/** The first items whose JSON fits into this many characters. */
export function takeFitting<Item>(items: readonly Item[], characters: number): readonly Item[] {
  let used = 0;
  const end = items.findIndex((item) => {
    used += JSON.stringify(item).length + 1;
    return used > characters;
  });
  return end < 0 ? items : items.slice(0, end);
}
