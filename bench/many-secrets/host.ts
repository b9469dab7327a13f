/** A host that takes its deliveries and reports them as an agent does, with a token file for each secret. */
import { randomBytes } from 'node:crypto';
import type { Agent } from 'node:https';
import { encodeHex } from '@rollcall/core/bytes';
import { deriveProofKey } from '@rollcall/core/internal/proofs';
import type { JsonValue } from '@rollcall/core/json';
import { encodeToken, parseJoinToken, tokenFileDigest } from '@rollcall/core/keys';
import { type Assignment, generateHostKey, type MasterValue, openDelivery } from '@rollcall/core/seal';
import { type HeartbeatAnswer, type HeartbeatBody, version, WAKE_HEADER } from '@rollcall/protocol';
import { type HubAddress, join, sendChanged, toRequest } from '../heartbeat/registry.ts';

const HEADERS = `accept: application/json\r\nuser-agent: rollcall-agent/${version}\r\n${WAKE_HEADER}: 1`;

/** Returns the host's heartbeat as a raw HTTP request, once the hub has nothing more to deliver. */
export async function joinAndApply(hub: HubAddress, agent: Agent, host: string, token: string): Promise<string> {
  const hostKey = generateHostKey((count) => Uint8Array.from(randomBytes(count)));
  const joined = await join(hub, agent, host, token, hostKey.public);
  const held = new Map<string, Assignment>();
  const { root: hubRoot } = parseJoinToken(token);
  const opening = { host, hostKeys: [hostKey], held: (name: string) => held.get(name), hubRoot, highestSerial: 1 };
  const fixed = { ...joined.body, host, agent: { version }, ticketStamp: '' };
  let { deliveries } = joined;
  for (let seq = 1; ; seq += 1) {
    for (const delivery of deliveries) {
      const opened = openDelivery(delivery as JsonValue, opening);
      if (opened.kind === 'new') held.set(opened.assignment.secret, opened.assignment);
    }
    const master = held.get('master')?.accept[0]?.value as MasterValue;
    const bearer = encodeToken('rcb', master.keys['heartbeat']?.reveal() as Uint8Array);
    const request = toRequest(hub, host, bearer, { ...fixed, ...reportOf([...held.values()], master) });
    ({ deliveries } = (await sendChanged(hub, agent, request, { seq })) as HeartbeatAnswer);
    if (deliveries.length === 0) return request.replace('\r\n', `\r\n${HEADERS}\r\n`);
  }
}

function reportOf(
  held: readonly Assignment[],
  master: MasterValue,
): Pick<HeartbeatBody, 'held' | 'proofs' | 'tokenFiles'> {
  const key = deriveProofKey((purpose) => master.keys[purpose]?.reveal()) as Uint8Array;
  const tokens = held.flatMap(({ secret, revision, send, accept }) => {
    const value = accept[0]?.value;
    if (value === undefined || 'keys' in value) return [];
    return [{ secret, version: send, revision, digest: encodeHex(tokenFileDigest(key, secret, value.reveal())) }];
  });
  const loaded = { state: 'reloaded', checksTokens: false, restartsAtSwitch: false } as const;
  return {
    held: Object.fromEntries(
      held.map(({ secret, epoch, revision, issuedAt }) => [
        secret,
        { epoch, revision, ...(secret !== 'master' && { issuedAtMs: Date.parse(issuedAt) }) },
      ]),
    ),
    proofs: tokens.map(({ revision: _revision, ...proof }) => proof),
    tokenFiles: tokens.map((token) => ({ name: token.secret, ...token, ...loaded })),
  };
}
