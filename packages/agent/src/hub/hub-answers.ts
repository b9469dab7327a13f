/** Parses the hub's responses. Checks only their structure; the callers verify signed and encrypted parts. */

import { RollcallError } from '@rollcall/core/errors';
import { type ListKind, listKinds } from '@rollcall/core/internal/signed-lists';
import {
  type JsonObject,
  type JsonValue,
  parseJson,
  readArray,
  readBytes,
  readInteger,
  readMember,
  readObject,
  readText,
} from '@rollcall/core/json';
import { parseHostId, parseSecretName, parseServiceIdentity } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { LeaseGrant, PinState, UpgradeOffer } from '@rollcall/protocol';
import type { StatedTime } from '../clock/clock.ts';
import { readBundle } from '../identities/trust-bundle.ts';
import { type Membership, parseMembership } from '../state/membership.ts';

export interface ParsedHeartbeatAnswer {
  readonly time: StatedTime | undefined;
  /** Clamped to the bounds in `limits`. */
  readonly nextHeartbeatMs: number;
  readonly pin: PinState;
  /** The fingerprint of the pinned key. */
  readonly pinned?: string;
  readonly rotateKey?: boolean;
  readonly eraseFormerKeys?: boolean;
  readonly nextSuite?: 'x-wing';
  readonly sendInventory?: boolean;
  readonly sendPods?: boolean;
  /** The host's secrets that have an issuer. Absent if the hub reads no proofs. */
  readonly issued?: readonly string[];
  readonly certify: boolean;
  readonly deliveries: readonly JsonValue[];
  readonly statements: readonly JsonValue[];
  readonly revocations?: JsonValue | undefined;
  readonly membership?: Membership;
  readonly lockouts?: JsonValue | undefined;
  readonly showLists?: readonly ListKind[];
  readonly showCertificates?: boolean;
  readonly names?: JsonValue | undefined;
  readonly audit?: JsonValue | undefined;
  readonly issuers?: JsonValue | undefined;
  readonly stores?: JsonValue | undefined;
  readonly lostTokens?: JsonValue | undefined;
  readonly adoptions?: JsonValue | undefined;
  readonly lease?: LeaseGrant;
  readonly scan?: number;
  readonly testLogins?: { readonly secrets: string[]; readonly withinMs: number };
  readonly upgrade?: UpgradeOffer;
  /** Absent if the hub is not sure. */
  readonly identities?: readonly string[];
  /** Token files whose programs may restart now. */
  readonly restart: readonly string[];
  /** The part of `restart` that a failed drain must not prevent. */
  readonly urgentRestart: readonly string[];
  /** The ids of the programs that may restart now. Absent if the hub grants no such turns. */
  readonly turns?: readonly string[];
  readonly variables?: ReadonlyMap<string, string | null>;
}

/** Throws `hub_answer_unusable`, like every parser in this file. */
export function parseHeartbeatAnswer(body: Uint8Array): ParsedHeartbeatAnswer {
  return usable(body, (answer) => {
    const nextHeartbeatMs = readInteger(readMember(answer, 'nextHeartbeatMs'), 'nextHeartbeatMs');
    const pinAnswer = readObject(readMember(answer, 'pin'), 'pin');
    const pinned = readMember(pinAnswer, 'fingerprint');
    const pin = readText(readMember(pinAnswer, 'state'), 'pin.state', 64);
    if (!isPinState(pin)) throw new RollcallError('malformed_json', { what: 'pin.state' });
    const scan = readMember(answer, 'scan');
    const showLists = readMember(answer, 'showLists');
    return {
      nextHeartbeatMs: Math.min(limits.heartbeatMaxMs, Math.max(limits.heartbeatMinMs, nextHeartbeatMs)),
      time: readTime(answer),
      pin,
      ...(pinned === undefined ? {} : { pinned: readText(pinned, 'pin.fingerprint', 64) }),
      ...(readMember(pinAnswer, 'rotate') === true ? { rotateKey: true } : {}),
      ...(readMember(pinAnswer, 'eraseFormer') === true ? { eraseFormerKeys: true } : {}),
      ...(readMember(pinAnswer, 'nextSuite') === 'x-wing' ? { nextSuite: 'x-wing' as const } : {}),
      ...(readMember(answer, 'sendInventory') === true ? { sendInventory: true } : {}),
      ...(readMember(answer, 'sendPods') === true ? { sendPods: true } : {}),
      deliveries: readDeliveries(answer),
      certify: readMember(answer, 'certify') === true,
      statements: readArray(readMember(answer, 'statements'), 'statements', limits.statementsPerAnswer),
      stores: readMember(answer, 'stores'),
      issuers: readMember(answer, 'issuers'),
      adoptions: readMember(answer, 'adoptions'),
      lostTokens: readMember(answer, 'lostTokens'),
      revocations: readMember(answer, 'revocations'),
      ...parseMembership(answer),
      lockouts: readMember(answer, 'lockouts'),
      ...(Array.isArray(showLists) && { showLists: listKinds.filter((kind) => showLists.includes(kind)) }),
      ...(readMember(answer, 'showCertificates') === true && { showCertificates: true }),
      names: readMember(answer, 'names'),
      audit: readMember(answer, 'audit'),
      ...(scan === undefined ? {} : { scan: readInteger(scan, 'scan') }),
      ...readLease(readMember(answer, 'lease')),
      ...readOffer(readMember(answer, 'upgrade')),
      ...readIdentities(readMember(answer, 'identities')),
      restart: readTokenFileNames(answer, 'restart'),
      urgentRestart: readTokenFileNames(answer, 'urgentRestart'),
      ...(readMember(answer, 'turns') !== undefined && { turns: readTokenFileNames(answer, 'turns') }),
      ...readVariables(answer),
      ...readIssued(answer),
      ...readTestLogins(answer),
    };
  });
}

function readTestLogins(answer: JsonObject): { testLogins?: { secrets: string[]; withinMs: number } } {
  const request = readMember(answer, 'testLogins');
  if (request === undefined) return {};
  const { secrets, withinMs } = readObject(request, 'testLogins');
  return {
    testLogins: {
      secrets: readArray(secrets, 'secrets', limits.secretsPerHost).map(parseSecretName),
      withinMs: readInteger(withinMs, 'withinMs', 0),
    },
  };
}

function readIssued(answer: JsonObject): { issued?: readonly string[] } {
  if (readMember(answer, 'readsProofs') !== true) return {};
  return {
    issued: readArray(readMember(answer, 'issued') ?? [], 'issued', limits.secretsPerHost).map(parseSecretName),
  };
}

function readTokenFileNames(answer: JsonObject, field: string): readonly string[] {
  const names = readArray(readMember(answer, field) ?? [], field, limits.tokenFilesPerHost);
  return names.map((name) => readText(name, field, limits.tokenFileNameBytes));
}

function readVariables(answer: JsonObject): { variables?: ReadonlyMap<string, string | null> } {
  const entries = readArray(readMember(answer, 'variables') ?? [], 'variables', limits.tokenFilesPerHost).map(
    (item) => {
      const { secret, variable } = readObject(item, 'variables');
      const isName = typeof variable === 'string' && /^[A-Za-z_]\w{0,63}$/.test(variable);
      return [readText(secret, 'secret', limits.secretNameCharacters), isName ? variable : null] as const;
    },
  );
  return entries.length === 0 ? {} : { variables: new Map(entries) };
}

/** An unreadable time must not cost the host the deliveries in the same response. */
function readTime(answer: JsonObject): StatedTime | undefined {
  const text = readMember(answer, 'time');
  const hubMs = typeof text === 'string' ? Date.parse(text) : Number.NaN;
  return Number.isNaN(hubMs) ? undefined : { hubMs, isConfirmed: readMember(answer, 'timeUnconfirmed') !== true };
}

export function parseTimeAnswer(body: Uint8Array): {
  readonly signedTime: JsonValue | undefined;
  readonly statements: readonly JsonValue[];
} {
  return usable(body, (answer) => ({
    signedTime: readMember(answer, 'signedTime'),
    statements: readArray(readMember(answer, 'statements'), 'statements', limits.statementsPerAnswer),
  }));
}

export interface ParsedJoinAnswer {
  readonly membership?: Membership;
  /** The id that the hub derived from a JWT. */
  readonly host?: string;
  readonly trustDomain: string;
  readonly certify: boolean;
  readonly roots: readonly Uint8Array[];
  readonly deliveries: readonly JsonValue[];
  /** The certificate chain in DER, leaf first, if one was requested and issued. */
  readonly certificate?: readonly Uint8Array[];
}

export function parseJoinAnswer(body: Uint8Array): ParsedJoinAnswer {
  return usable(body, (answer) => {
    const certificate = readMember(answer, 'certificate');
    const host = readMember(answer, 'host');
    return {
      ...(host === undefined ? {} : { host: parseHostId(host) }),
      trustDomain: readText(readMember(answer, 'trustDomain'), 'trustDomain', 255),
      roots: readBundle(readMember(answer, 'bundle')),
      ...parseMembership(answer),
      deliveries: readDeliveries(answer),
      certify: readMember(answer, 'certify') === true,
      ...(certificate === undefined ? {} : { certificate: readChain(certificate) }),
    };
  });
}

/** Only decrypting the challenge shows whether it is meant for this host. */
export function parseChallengeAnswer(body: Uint8Array): JsonValue {
  return usable(body, (answer) => readObject(readMember(answer, 'challenge'), 'challenge'));
}

export function parseKeyProofAnswer(body: Uint8Array) {
  return usable(body, (answer) => ({
    attempt: readBytes(readMember(answer, 'attempt'), 'attempt', 16),
    fingerprint: readText(readMember(answer, 'fingerprint'), 'fingerprint', 64),
    deliveries: readDeliveries(answer),
    ...parseMembership(answer),
  }));
}

/** DER, leaf first. */
export function parseCertificateAnswer(body: Uint8Array): readonly Uint8Array[] {
  return usable(body, (answer) => readChain(readMember(answer, 'certificate')));
}

/** Returns the CA certificates of a SPIFFE bundle in DER. Requires at least one. */
export function parseTrustBundle(body: Uint8Array): readonly Uint8Array[] {
  return usable(body, readBundle);
}

function usable<T>(body: Uint8Array, read: (answer: JsonObject) => T): T {
  try {
    return read(readObject(parseJson(body), 'answer'));
  } catch (error) {
    if (!(error instanceof RollcallError)) throw error;
    const what = error.details['what'];
    throw new RollcallError(
      'hub_answer_unusable',
      { reason: typeof what === 'string' ? what : error.code },
      { cause: error },
    );
  }
}

function readOffer(value: JsonValue | undefined): { readonly upgrade?: UpgradeOffer } {
  if (value === undefined) return {};
  const read = (name: string) => {
    const text = readText(readMember(readObject(value, 'upgrade'), name), 'upgrade', 64);
    // The agent repeats the id in its heartbeats, and the hub rejects a heartbeat with other characters.
    if (!/^[\w.:-]+$/.test(text)) throw new RollcallError('malformed_json', { what: 'upgrade' });
    return text;
  };
  return { upgrade: { rollout: read('rollout'), version: read('version') } };
}

function readLease(value: JsonValue | undefined): { readonly lease?: LeaseGrant } {
  if (value === undefined) return {};
  const read = (name: string) => readInteger(readMember(readObject(value, 'lease'), name), 'lease');
  return { lease: { fencingNumber: read('fencingNumber'), timeoutMs: read('timeoutMs') } };
}

function readChain(value: JsonValue | undefined): readonly Uint8Array[] {
  return readArray(value, 'certificate', limits.certificateChain).map((item) =>
    readBytes(item, 'certificate', { maxBytes: limits.certificateMaxBytes }),
  );
}

function readDeliveries(answer: JsonObject): readonly JsonValue[] {
  return readArray(readMember(answer, 'deliveries'), 'deliveries', limits.deliveriesPerAnswer);
}

const pinStates: Readonly<Record<PinState, true>> = {
  none: true,
  unknown: true,
  not_accepted: true,
  pinned: true,
  pending: true,
  unusable: true,
};

function isPinState(text: string): text is PinState {
  return Object.hasOwn(pinStates, text);
}

function readIdentities(value: JsonValue = []): Pick<ParsedHeartbeatAnswer, 'identities'> {
  if (value === null) return {};
  return { identities: readArray(value, 'identities', limits.identitiesPerHost).map(parseServiceIdentity) };
}
