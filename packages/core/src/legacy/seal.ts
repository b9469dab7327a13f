/**
 * Keeps the functions and argument forms that `@rollcall/core/seal` had in releases e74c039 and 0.1.0, by adapting them
 * to the current code in `../seal/`. That code encrypts "deliveries", the messages in which the hub sends secrets to a
 * host. A "wrap key" is the former name of a host key, which in those releases was always X25519.
 */
import type { JsonValue } from '../json.ts';
import { revealAs, type SecretBytes } from '../keys/secret-bytes.ts';
import type { Random } from '../ports.ts';
import { type Assignment, encodeAssignment as encode, isDrop as isEmpty } from '../seal/assignment.ts';
import { answerChallenge as answer } from '../seal/challenge.ts';
import { generateHostKey, HostKeyPair, type HostKeySuite, HostPublicKey, kems } from '../seal/host-key.ts';
import * as hpke from '../seal/hpke.ts';
import { HubKey, HubRoot } from '../seal/hub-key.ts';
import { type DeliveryContext, type OpenedDelivery, openDelivery as open } from '../seal/open-delivery.ts';
import { type SealDeliveryInput, sealDelivery as seal } from '../seal/seal-delivery.ts';
import { fromOld, type Old, toOld, withBothNames } from './translate.ts';

export { HostPublicKey as WrapPublicKey, parseHostPublicKey as parseWrapPublicKey } from '../seal/host-key.ts';

type PrivateKey = Uint8Array | SecretBytes<'host-private-key'> | SecretBytes<'wrap-private'>;

export type WrapSuite = 'x25519';

/** A host key pair in its former shape, a plain object. */
export interface WrapKeyPair {
  readonly public: HostPublicKey;
  readonly private: Exclude<PrivateKey, Uint8Array>;
}

/** Generates an X25519 host key pair. */
export function generateWrapKey(random: Random): WrapKeyPair {
  return restoreWrapKey(generateHostKey(random, 'x25519').private);
}

/** Rebuilds an X25519 key pair from its private key. */
export function restoreWrapKey(privateKey: PrivateKey): WrapKeyPair {
  const pair = toPair('x25519', privateKey);
  return { public: pair.public, private: pair.private };
}

/**
 * Rebuilds a host key pair from its private key. The default suite is X25519, as for keys stored by 0.1.0. Pass the
 * suite to restore a key that the current `generateHostKey` returned.
 */
export function restoreHostKey(privateKey: PrivateKey, suite: HostKeySuite = 'x25519'): HostKeyPair {
  return toPair(suite, privateKey);
}

/** Rebuilds the hub's root key from its seed. */
export function restoreHubRoot(seed: Uint8Array | SecretBytes<'hub-root'>): HubRoot {
  return new HubRoot(seed);
}

/** Rebuilds the hub's signing key from its seed and its record. */
export function restoreHubKey(seed: Uint8Array | SecretBytes<'hub-key'>, record: JsonValue): HubKey {
  return new HubKey(seed, record);
}

/** Encrypts one message with HPKE. Throws `malformed_key` if a raw recipient is not a usable key. */
export function sealBase(
  input: Omit<hpke.SealBaseInput, 'recipient'> & { readonly recipient: HostPublicKey | Uint8Array },
): ReturnType<typeof hpke.sealBase> {
  const { recipient } = input;
  return hpke.sealBase({
    ...input,
    recipient: recipient instanceof Uint8Array ? new HostPublicKey(recipient) : recipient,
  });
}

/** Decrypts one message with HPKE. Throws `open_failed`, whichever part of the input is wrong. */
export function openBase(
  input: hpke.OpenBaseInput | (Omit<hpke.OpenBaseInput, 'hostKey'> & { readonly privateKey: PrivateKey }),
): Uint8Array {
  if (!('privateKey' in input)) return hpke.openBase(input);
  // Private keys of both suites have 32 bytes, so the suite can be determined only from the message.
  const suite = input.enc.length === kems['x-wing'].encBytes ? 'x-wing' : 'x25519';
  return hpke.openBase({ ...input, hostKey: toPair(suite, input.privateKey) });
}

export const encodeAssignment: Old<typeof encode> & typeof encode = withBothNames(encode, 'present');
export const isDrop: Old<typeof isEmpty> & typeof isEmpty = withBothNames(isEmpty, 'present');

/**
 * Encrypts an assignment (the versions of a secret that a host should use) for a host. Accepts its former or current
 * field names.
 */
export function sealDelivery(
  input: Omit<SealDeliveryInput, 'assignment'> & { readonly assignment: Assignment | Old<Assignment> },
): ReturnType<typeof seal> {
  const { assignment } = input;
  return seal({ ...input, assignment: 'present' in assignment ? fromOld<Assignment>(assignment) : assignment });
}

type HostKeys = { readonly hostKeys: readonly (HostKeyPair | WrapKeyPair)[] };
type WrapKeys = { readonly wrapKeys: readonly WrapKeyPair[] };
type Recipient = Omit<DeliveryContext, 'hostKeys'>;

/**
 * Verifies and decrypts a delivery. With `wrapKeys`, the context and the result use the former field names. With
 * `hostKeys`, they use the current ones.
 */
export function openDelivery(json: JsonValue, context: Old<Recipient> & WrapKeys): Old<OpenedDelivery>;
export function openDelivery(json: JsonValue, context: Recipient & HostKeys): OpenedDelivery;
export function openDelivery(json: JsonValue, context: (Old<Recipient> & WrapKeys) | (Recipient & HostKeys)): unknown {
  const hostKeys = pairsOf(context);
  if ('hostKeys' in context) return open(json, { ...context, hostKeys });
  return toOld(open(json, { ...fromOld<Recipient>(context), hostKeys }));
}

/** Answers the hub's challenge for a host key, and accepts the keys as `hostKeys` or as `wrapKeys`. */
export function answerChallenge(
  json: JsonValue,
  context: Omit<Parameters<typeof answer>[1], 'hostKeys'> & (HostKeys | WrapKeys),
): ReturnType<typeof answer> {
  return answer(json, { ...context, hostKeys: pairsOf(context) });
}

function pairsOf(context: HostKeys | WrapKeys): readonly HostKeyPair[] {
  const pairs = 'hostKeys' in context ? context.hostKeys : context.wrapKeys;
  return pairs.map((pair) => (pair instanceof HostKeyPair ? pair : toPair(pair.public.suite, pair.private)));
}

function toPair(suite: HostKeySuite, key: PrivateKey): HostKeyPair {
  return new HostKeyPair(suite, 'kind' in key && key.kind === 'wrap-private' ? revealAs('wrap-private', key) : key);
}
