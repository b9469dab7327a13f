import { NOTE_CHARACTERS, NOTES_PER_STORE, type Note, openOfferKey } from '@rollcall/core/internal/adoption';
import * as decode from '@rollcall/core/internal/decode';
import type { JsonValue } from '@rollcall/core/json';
import { limits } from '@rollcall/core/limits';
import type { DurableState } from '../state/durable-state.ts';

export type OwnKeys = Pick<DurableState, 'host' | 'hostKeys' | 'hubRoot' | 'hubKeySerial'>;

const note: decode.Decoder<Note> = decode.object({
  reason: decode.text(64),
  key: decode.text(NOTE_CHARACTERS),
  text: decode.text(NOTE_CHARACTERS),
  warnAfterMs: decode.optional(decode.integer()),
});

export type HubVerdict = ReturnType<typeof hubVerdict>;
const hubVerdict = decode.object({
  secret: decode.text(limits.secretNameCharacters),
  uri: decode.text(330),
  verdict: decode.text(64),
  receipt: decode.optional(decode.text(256)),
  refusal: decode.optional(decode.text(64)),
  isOutdated: decode.flag,
  notes: decode.map(decode.ifValid(decode.list(note, NOTES_PER_STORE)), (notes) => notes ?? []),
});

/** An invalid part must neither stop heartbeats nor hide a withdrawn permission. */
export function readVerdicts(
  json: unknown,
  own: OwnKeys,
): { key: Uint8Array | undefined; verdicts: readonly HubVerdict[] } {
  const adoptions = decode.object({
    request: decode.ifValid(decode.map(decode.anyObject, (sealed) => openOfferKey(own.host, sealed, own))),
    stores: decode.ifValid(decode.list(hubVerdict, limits.tokenFilesPerHost)),
  });
  const answer = decode.ifValid(adoptions)(json as JsonValue, 'adoptions');
  return { key: answer?.request, verdicts: answer?.stores ?? [] };
}
