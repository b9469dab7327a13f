/**
 * Determines the agent's identity at startup, from its stored state and its options, and builds the initial state of
 * its main loop. This file does no I/O.
 *
 * A new host gets its identity in one of three ways: with a join token, with a platform JWT for a pool (a named group
 * of hosts), or with the fleet's master key, from which it derives its bearer token for heartbeats.
 *
 * The stored state takes precedence: options that contradict it cause an error, never a new identity. The exception is
 * a stored identity that no hub has ever accepted, which corrected options replace.
 */

import { hash } from 'node:crypto';
import { equalBytes } from '@rollcall/core/bytes';
import { type ErrorCode, RollcallError } from '@rollcall/core/errors';
import {
  deriveHostKey,
  expandHostPattern,
  findHostOfMachine,
  type HubRootFile,
  hostInPool,
  isPoolPattern,
  type JoinToken,
  joinKey,
  joinProof,
  matchesPoolPattern,
  SecretBytes,
} from '@rollcall/core/keys';
import type { Random } from '@rollcall/core/ports';
import type { HostKeyPair } from '@rollcall/core/seal';
import { generateNextKey } from '../host-keys/host-keys.ts';
import { IN_FORCE } from '../hub/apply-statements.ts';
import { freshBearerMemory } from '../hub/bearer.ts';
import { isJoiningByJwt, pendingJwtJoin, UNNAMED_HOST } from '../hub/join-by-jwt.ts';
import { withSlot } from '../identities/certificates.ts';
import type { AgentState, FleetBearer, MakeCertificateRequest } from '../state/agent-state.ts';
import type { DurableState, PendingJoin } from '../state/durable-state.ts';

/** The parsed startup options. */
export interface Given {
  /** The join token, and the SHA-256 of its text in hex. */
  readonly joining?: { readonly token: JoinToken; readonly digest: string };
  /** The pool to join with a JWT, unless there is a join token or the host has joined. */
  readonly pool?: string;
  /** Overrides the addresses in the join token, the hub-root file and the state. */
  readonly hubs?: readonly string[];
  readonly host?: string;
  /** The machine's hostname, which selects the host id if the join token covers several hosts. */
  readonly machineName?: string;
  readonly hubRoot?: HubRootFile;
  readonly master?: SecretBytes<'master'>;
  /** The host's incarnation, a counter that is part of the bearer derived from `master`. Defaults to 1. */
  readonly incarnation?: number;
  /** Set if a listener is configured. The join request then includes a certificate request. */
  readonly makeListenerRequest?: MakeCertificateRequest;
  /** Whether a Workload API socket serves the identity `caller`. */
  readonly hasCallerSocket?: boolean;
}

/** Returns the SHA-256 of a join token in hex. The agent stores only this digest of a redeemed token. */
export function tokenDigest(text: string): string {
  return hash('sha256', text, 'hex');
}

/**
 * Returns the agent's initial state. Pass `undefined` for `onDisk` only if it is certain that no state exists, because
 * that generates a new host key.
 *
 * Throws `identity_contradiction` if the options specify another host, hub root or trust domain than the stored state,
 * `identity_missing` if the host has no credential and the options provide none, and `join_token_other_host` if the
 * join token of a new host does not cover this host.
 */
export function decideStart(onDisk: DurableState | undefined, options: Given, random: Random): AgentState {
  const given = withoutSpentPoolToken(onDisk, options);
  const loaded = onDisk !== undefined && isFromWrongFirstStart(onDisk, given) ? undefined : onDisk;
  if (loaded !== undefined) assertSameIdentity(loaded, given);
  const instance = random(INSTANCE_BYTES);
  const durable = loaded ?? firstState(given, firstKey(onDisk, given, random), instance);
  const fleet = fleetBearer(durable, given);
  const isRedeemed = given.joining !== undefined && durable.redeemed.includes(given.joining.digest);
  const rejoin = loaded === undefined || isRedeemed ? undefined : newJoining(loaded, given, instance, random);
  const hasBearer = durable.assignments.has('master') || fleet !== undefined;
  if (!hasBearer && durable.joining === undefined && rejoin === undefined) {
    throw new RollcallError('identity_missing', { host: durable.host, missing: ['--join', '--master-file'] });
  }
  const preparePoolJoin = poolJoinOf(options, instance);
  const { serial, spki = [] } = given.joining?.token ?? {};
  return {
    durable,
    onDisk: loaded !== undefined,
    startup: loaded === undefined ? 'fresh' : 'restored',
    instance,
    ...(given.hubs === undefined ? {} : { hubs: given.hubs }),
    ...(fleet === undefined ? {} : { fleet }),
    ...rejoin,
    ...(preparePoolJoin && { preparePoolJoin }),
    ...(durable.membership?.away === 'forgotten' && preparePoolJoin?.(durable, random)),
    ...(serial === undefined ? {} : { tokenKeys: { hubKeySerial: serial, knownSpki: spki } }),
    joiningRefused: false,
    warnings: isRedeemed ? (['join_token_used'] satisfies ErrorCode[]) : [],
    doing: { kind: 'waiting' },
    seq: 0,
    failures: 0,
    hubIndex: 0,
    clock: { state: 'unknown' },
    bearer: freshBearerMemory,
    hasListener: given.makeListenerRequest !== undefined,
    hasCallerSocket: given.hasCallerSocket ?? false,
    renewals: new Map(),
    refused: new Map(),
    statements: durable.statements,
    audit: { witness: durable.audit ?? {} },
    hubReachable: false,
    sentEarly: false,
    heartbeats: new Map(),
  };
}

const INSTANCE_BYTES = 16;

/** Returns the function that prepares a new join of the pool, or `undefined` without a pool token or JWT option. */
function poolJoinOf(given: Given, instance: Uint8Array): AgentState['preparePoolJoin'] {
  if (joinsByJwt(given))
    return ({ joining, hubs }) => (joining ? undefined : { toRedeem: pendingJwtJoin(hubs, instance) });
  if (given.joining === undefined || !isPoolPattern(given.joining.token.hosts)) return undefined;
  return (durable, random) => newJoining(durable, given, instance, random);
}

/** Whether the options specify a different host, pool or hub than `state`. */
export function namesOtherHost(state: DurableState, given: Given): boolean {
  return contradictionOf(state, given) !== undefined || (joinsByJwt(given) && given.pool !== state.membership?.pool);
}

/**
 * Returns the options without their pool token if the host has already joined, and unchanged otherwise. A pool token
 * stays in the machine image, where operators replace it, so a new token does not mean that the host should join again.
 */
export function withoutSpentPoolToken(state: DurableState | undefined, given: Given): Given {
  const { joining, ...rest } = given;
  return joining !== undefined && isPoolPattern(joining.token.hosts) && state?.assignments.has('master') ? rest : given;
}

/**
 * Whether the stored identity comes from a first start with the wrong token or flags: no hub has ever accepted it, and
 * the current options specify a different one.
 */
function isFromWrongFirstStart(state: DurableState, given: Given): boolean {
  const { assignments, redeemed } = state;
  // Only this kind of signed statement shows that a hub accepted the host. The hub sends the other kinds to anyone.
  const wasAccepted = state.statements.has(IN_FORCE);
  if (assignments.size > 0 || wasAccepted || redeemed.length > 0) return false;
  // A join with a JWT depends only on the options and the host key, which `firstKey` keeps.
  if (isJoiningByJwt(state) || joinsByJwt(given)) return true;
  if (given.joining === undefined && missingFlags(given).length > 0) return false;
  return contradictionOf(state, given) !== undefined;
}

/**
 * Returns the host key for a new identity. Reuses the key of a discarded first start if it has the algorithm (suite)
 * that the hub expects, because an operator may have approved that key. Otherwise generates one.
 */
function firstKey(onDisk: DurableState | undefined, { joining, hubRoot }: Given, random: Random): HostKeyPair {
  const { suite } = joining?.token ?? hubRoot ?? {};
  const kept = onDisk?.hostKeys[0];
  return kept?.suite === (suite ?? 'x25519') ? kept : generateNextKey([], suite, random);
}

function joinsByJwt({ pool, joining }: Given): boolean {
  return pool !== undefined && joining === undefined;
}

/** Builds the durable state of a new host. Throws `identity_missing` with the flags that are needed. */
function firstState(given: Given, hostKey: HostKeyPair, instance: Uint8Array): DurableState {
  const { joining, hubRoot, hubs, master } = given;
  const trust = joining?.token ?? hubRoot;
  const byJwt = joinsByJwt(given);
  const named = joining === undefined ? given.host : hostOfToken(joining.token, given);
  const host = byJwt ? UNNAMED_HOST : named;
  const lacksCredential = joining === undefined && master === undefined && !byJwt;
  if (trust === undefined || host === undefined || lacksCredential) {
    throw new RollcallError('identity_missing', { missing: missingFlags(given) });
  }
  const first: DurableState = {
    host,
    hubRoot: trust.root,
    trustDomain: trust.trustDomain,
    hubs: hubs ?? trust.hubs,
    knownSpki: trust.spki,
    roots: [],
    hostKeys: [hostKey],
    assignments: new Map(),
    hubKeySerial: trust.serial ?? 0,
    statements: new Map(),
    redeemed: [],
    certificates: new Map(),
  };
  if (byJwt) return { ...first, joining: pendingJwtJoin(first.hubs, instance) };
  if (joining === undefined) return { ...first, incarnation: given.incarnation ?? FIRST_INCARNATION };
  assertSameIdentity(first, given);
  const asked = given.makeListenerRequest?.(host);
  const keyed: DurableState = asked === undefined ? first : withSlot(first, 'listener', { asked });
  return { ...keyed, joining: pendingJoin(keyed, joining, instance) };
}

/**
 * Returns the host id: the configured one, else the token's only host, else the one that matches the machine's
 * hostname. Throws `join_token_other_host` if the token does not cover it.
 */
function hostOfToken({ hosts: pattern }: JoinToken, { host, machineName = '' }: Given): string {
  const hosts = hostsOf(pattern, host ?? hostInPool(pattern, machineName));
  const implied = hosts.length === 1 ? hosts[0] : findHostOfMachine(hosts, machineName);
  const found = host === undefined ? implied : hosts.find((id) => id.toLowerCase() === host.toLowerCase());
  if (found === undefined)
    throw new RollcallError('join_token_other_host', { host: host ?? machineName, hosts: [pattern] });
  return found;
}

/** The hosts that a token covers. A pool token covers too many to list, so only `candidate` is considered. */
function hostsOf(pattern: string, candidate: string): readonly string[] {
  if (!isPoolPattern(pattern)) return expandHostPattern(pattern);
  return matchesPoolPattern(pattern, candidate) ? [candidate] : [];
}

const FIRST_INCARNATION = 1;

function missingFlags({ joining, host, hubRoot, master }: Given): readonly string[] {
  if (joining === undefined && host === undefined && hubRoot === undefined && master === undefined) return ['--join'];
  return [
    ...(host === undefined ? ['--host'] : []),
    ...(hubRoot === undefined ? ['--hub-root-file'] : []),
    ...(master === undefined ? ['--master-file'] : []),
  ];
}

/** Throws `identity_contradiction` if the options contradict `state`. A join token that was redeemed is ignored. */
function assertSameIdentity(state: DurableState, given: Given): void {
  const what = contradictionOf(state, given);
  if (what === undefined) return;
  throw new RollcallError('identity_contradiction', { what, host: state.host, trustDomain: state.trustDomain });
}

/** Returns which part of the stored identity the options contradict, or `undefined` if they agree with it. */
function contradictionOf(state: DurableState, { joining, host, hubRoot }: Given): string | undefined {
  const token = joining !== undefined && !state.redeemed.includes(joining.digest) ? joining.token : undefined;
  const isTokenForOtherHost = token !== undefined && !hostsOf(token.hosts, state.host).includes(state.host);
  const isOtherHostGiven = host !== undefined && host.toLowerCase() !== state.host.toLowerCase();
  if (isTokenForOtherHost || isOtherHostGiven) return 'host';
  const trusts = [hubRoot, token].filter((given) => given !== undefined);
  if (trusts.some((given) => !equalBytes(given.root, state.hubRoot))) return 'hub root';
  if (trusts.some((given) => given.trustDomain !== state.trustDomain)) return 'trust domain';
  return undefined;
}

/**
 * Prepares a join for a host that already has a state. Returns `undefined` if there is no join token, or if a join with
 * this token is already pending. That join keeps its original proof, because the hub may reject a different request
 * with the same token.
 *
 * A new join gets a new host key. With the old key, any copy of this disk could use key recovery to obtain the
 * credentials of the newly joined host.
 */
function newJoining(
  state: DurableState,
  { joining }: Given,
  instance: Uint8Array,
  random: Random,
): Pick<AgentState, 'toRedeem' | 'keyToJoin'> | undefined {
  if (joining === undefined || state.joining?.token === joining.digest) return undefined;
  const key = generateNextKey(state.hostKeys, joining.token.suite, random);
  const pending = pendingJoin({ ...state, hostKeys: [key], certificates: new Map() }, joining, instance);
  return { toRedeem: { ...pending, hostKey: key.public.fingerprint }, keyToJoin: key };
}

/**
 * Builds the join request, with the proof that the host knows the token. The proof covers the certificate request that
 * is in the state, so the request's private key is on disk before the request is sent.
 */
function pendingJoin(
  { host, hostKeys, certificates }: DurableState,
  { token, digest }: NonNullable<Given['joining']>,
  instance: Uint8Array,
): PendingJoin {
  const [hostKey] = hostKeys;
  if (hostKey === undefined) throw new TypeError('a state without a host key');
  const csr = certificates.get('listener')?.asked?.csr;
  const proof = joinProof(joinKey(token.secret), {
    host,
    hostPublicKey: hostKey.public.bytes,
    instance,
    ...(csr === undefined ? {} : { csr, csrUse: 'listener' }),
  });
  const { hubs } = token;
  return { token: digest, hubs, instance, proof, ...(csr === undefined ? {} : { csr }) };
}

/**
 * Derives the host's bearer token from the master key in the options. Returns `undefined` without that key, or once the
 * hub has assigned the host a bearer (the assignment `master`).
 */
function fleetBearer({ host, assignments, incarnation }: DurableState, given: Given): FleetBearer | undefined {
  if (given.master === undefined || assignments.has('master')) return undefined;
  const ownIncarnation = given.incarnation ?? incarnation ?? FIRST_INCARNATION;
  const key = deriveHostKey(given.master.reveal(), 'heartbeat', host, ownIncarnation);
  return { incarnation: ownIncarnation, key: new SecretBytes('host-key', key) };
}
