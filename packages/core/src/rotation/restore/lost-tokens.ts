/** A host that is ahead returns its tokens to the hub over the sealed channel, so that an operator can adopt them. */
import { joinNul } from '../../bytes.ts';
import * as decode from '../../decode.ts';
import type { JsonObject } from '../../json.ts';
import { limits } from '../../limits.ts';
import type { Random } from '../../ports.ts';
import {
  type OpeningKeys,
  openReply,
  openRequest,
  replyKeyId,
  type SealingKeys,
  sealReply,
  sealRequest,
} from '../../seal/channel.ts';
import type { Revision } from './hosts-ahead.ts';

export interface HostTokens {
  readonly send: number;
  readonly accept: readonly { readonly version: number; readonly token: string }[];
}

type Held = Revision & { readonly secret: string };

export const LOST_TOKENS_PER_HEARTBEAT = 64;

const REQUEST = 'rollcall/lost-tokens-request/v1';
const REPLY = 'rollcall/lost-tokens/v1';
/** Honest hosts differ by one step of a rotation at most, and each candidate costs a pass over all hosts. */
const CANDIDATES = 6;

/** Needs no nonce: a replay changes nothing on the host, and only the hub can read the reply. */
export function sealTokenRequest(host: string, replyKey: Uint8Array, keys: SealingKeys): JsonObject {
  return sealRequest([REQUEST, host], { body: {}, replyKey }, keys);
}

/** Returns the reply key. Throws unless a current hub key has signed the request for this host. */
export function openTokenRequest(host: string, sealed: JsonObject, own: OpeningKeys): Uint8Array {
  return openRequest([REQUEST, host], sealed, own).replyKey;
}

export function tokenRequestId(replyKey: Uint8Array): string {
  return replyKeyId(REQUEST, replyKey);
}

export function sealHostTokens(held: Held, tokens: HostTokens, replyKey: Uint8Array, random: Random): string {
  return sealReply(bindingOf(held), tokens, replyKey, random);
}

const hostToken = decode.object({ version: decode.integer(), token: decode.text(limits.importedTokenMaxCharacters) });
const hostTokens = decode.object({ accept: decode.list(hostToken, limits.acceptedVersions), send: decode.integer() });

/** `undefined` if the reply is forged, or belongs to another assignment. Throws `malformed_json`. */
export function openHostTokens(held: Held, sealed: string, replyKey: Uint8Array): HostTokens | undefined {
  const json = openReply(bindingOf(held), sealed, replyKey);
  if (json === undefined) return undefined;
  const { send, accept } = hostTokens(json, 'tokens');
  return { send, accept: accept.toSorted((a, b) => b.version - a.version) };
}

/** The distinct replies, the most common first. This order gives no trust: `decideAdoption` judges each one. */
export function rankCandidates(replies: Iterable<HostTokens>): HostTokens[] {
  return [...Map.groupBy(replies, (tokens) => JSON.stringify(tokens)).values()]
    .flatMap(([tokens, ...same]) => (tokens === undefined ? [] : [{ ...tokens, others: same.length }]))
    .sort((a, b) => b.others - a.others || b.accept.length - a.accept.length || b.send - a.send)
    .slice(0, CANDIDATES)
    .map(({ send, accept }) => ({ send, accept }));
}

function bindingOf({ secret, epoch, revision }: Held): Uint8Array {
  return joinNul(REPLY, secret, epoch, revision);
}
