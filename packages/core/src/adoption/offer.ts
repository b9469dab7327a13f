/** An agent offers the tokens of a Secret over the sealed channel, and writes to that Secret only with the hub's receipt. */
import { joinNul } from '../bytes.ts';
import * as decode from '../decode.ts';
import type { JsonObject } from '../json.ts';
import { limits } from '../limits.ts';
import type { Random } from '../ports.ts';
import { type OpeningKeys, openReply, openRequest, type SealingKeys, sealReply, sealRequest } from '../seal/channel.ts';

export interface OfferedStore {
  readonly secret: string;
  readonly uri: string;
}

export const OFFERS_PER_HEARTBEAT = 4;

const REQUEST = 'rollcall/adoption-request/v1';
const OFFER = 'rollcall/adoption-offer/v1';
const RECEIPT = 'rollcall/adoption-receipt/v1';

export function sealOfferKey(host: string, replyKey: Uint8Array, keys: SealingKeys): JsonObject {
  return sealRequest([REQUEST, host], { body: {}, replyKey }, keys);
}

/** Throws unless a current hub key has signed the request for this host. */
export function openOfferKey(host: string, sealed: JsonObject, own: OpeningKeys): Uint8Array {
  return openRequest([REQUEST, host], sealed, own).replyKey;
}

export function sealOffer(
  { secret, uri }: OfferedStore,
  tokens: readonly string[],
  key: Uint8Array,
  random: Random,
): string {
  return sealReply(joinNul(OFFER, secret, uri), { tokens }, key, random);
}

/** `undefined` if the offer is forged, or is for another secret or store. Throws `malformed_json`. */
export function openOffer(
  { secret, uri }: OfferedStore,
  offer: string,
  key: Uint8Array,
): readonly string[] | undefined {
  const json = openReply(joinNul(OFFER, secret, uri), offer, key);
  if (json === undefined) return undefined;
  const tokens = decode.list(decode.text(limits.importedTokenMaxCharacters), limits.acceptedVersions);
  return decode.field('tokens', tokens)(json, 'offer');
}

/** Each offer has a random nonce, so an old receipt is of no use. */
export function sealReceipt(offer: string, key: Uint8Array, random: Random): string {
  return sealReply(joinNul(RECEIPT, offer), {}, key, random);
}

export function isReceiptFor(offer: string, receipt: string, key: Uint8Array): boolean {
  return openReply(joinNul(RECEIPT, offer), receipt, key) !== undefined;
}
