import { type HostTokens, openTokenRequest, sealHostTokens } from '@rollcall/core/internal/lost-tokens';
import { encodeCredential, openOrder, sealReport } from '@rollcall/core/issuers';
import type { JsonObject } from '@rollcall/core/json';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { assignmentOf } from '../../secrets/assignments/assignment-entries.ts';
import { issueRevisions, listAssignments } from '../../secrets/assignments/assignments.ts';
import { listHostsAhead } from '../../secrets/assignments/hosts-ahead.ts';
import { commitChange } from '../../transactions/refresh.ts';
import { setIssuer } from '../issued-login/set-issuer.ts';
import { suspendHost } from '../manage-hosts/suspend-host.ts';
import { declareSecret } from '../manage-secrets/declare-secret.ts';
import { importToken, probeHub, rotateSecret } from '../rotate/rotation.fixture.ts';
import { rollBackRotation } from '../rotate/rotation.ts';
import { adoptFromHosts } from './adopt-tokens.ts';

const lost = { version: 3, token: 'the-token-that-the-restore-has-lost' };
const forged = { version: 4, token: 'a-token-that-an-attacker-has-chosen' };
const honest = { send: 3, accept: [lost] };
const agent = { version: '0.4.0' };
const fleet = { epoch: 1, revision: 9 };

let hub: TestHub;
let [a, b, c] = [] as unknown as [TestHost, TestHost, TestHost];
beforeEach(async () => {
  hub = await createTestHub();
  [a, b, c] = [await joinNew(hub, 'a'), await joinNew(hub, 'b'), await joinNew(hub, 'c')];
  await importToken(hub);
});
afterEach(() => hub.close());

/** The host is ahead, and has neither a token file nor a certificate. Returns what the hub asks for. */
async function beat(host: TestHost, reply?: string, held = fleet) {
  const body = { agent, held: { fleet: held }, ...(reply && { lostTokens: [{ secret: 'fleet', reply }] }) };
  return (await host.heartbeat(hub, { body })).lostTokens;
}

const keysOf = (host: TestHost) => ({ hostKeys: [host.key], hubRoot: hub.identity.hubTrust.root, hubKeySerial: 1 });

async function replyOf(host: TestHost, tokens: HostTokens): Promise<string> {
  const replyKey = openTokenRequest(host.id, (await beat(host))?.request as JsonObject, keysOf(host));
  return sealHostTokens({ secret: 'fleet', ...fleet }, tokens, replyKey, hub.random);
}

const give = async (host: TestHost, tokens: HostTokens) => beat(host, await replyOf(host, tokens));
const adopt = (body = {}) => codeOf(adoptFromHosts(hub, 'fleet', body, operator));

it('asks only a host that is ahead, until it has replied for that revision with its own key', async () => {
  expect((await a.heartbeat(hub)).lostTokens).toBeUndefined();
  const reply = await replyOf(a, honest);
  expect((await beat(b, reply))?.secrets).toEqual(['fleet']);
  expect(await adopt()).toBe('no_host_ahead');
  expect([await beat(a, reply), await beat(a)]).toEqual([undefined, undefined]);
  expect(JSON.stringify(await hub.db.selectFrom('host_reports').selectAll().execute())).not.toContain(lost.token);
  expect((await beat(a, reply, { epoch: 1, revision: 10 }))?.secrets).toEqual(['fleet']);
});

it('leaves out a second token that only one host has', async () => {
  await give(a, { send: 3, accept: [lost, forged] });
  expect(await adopt()).toBe('tokens_unconfirmed');
  await give(b, honest);
  expect([await adopt({ send: 4 }), await adopt({ dryRun: true })]).toEqual(['no_host_ahead', 'done']);
  expect(await probeHub(hub, lost.token)).toBe('refused');
  expect(await adopt({ send: 3 })).toBe('done');
  expect([await probeHub(hub, lost.token), await probeHub(hub, forged.token)]).toEqual(['accepted', 'refused']);
});

it('takes no newer version of an encryption key from the only host that has it', async () => {
  await declareSecret(hub, 'fleet', { use: 'encrypts', list: 'comma' }, operator);
  const newer = { version: 4, token: 'the-key-of-a-rotation-that-reached-one-host' };
  await give(a, { send: 3, accept: [newer, lost] });
  for (const host of [b, c]) await give(host, honest);
  await expect(adoptFromHosts(hub, 'fleet', {}, operator)).rejects.toMatchObject({
    code: 'tokens_unconfirmed',
    details: { version: 4, confirmed: ['a'], unconfirmed: ['b', 'c'] },
  });
  for (const host of ['b', 'c']) await suspendHost(hub, host, operator);
  expect([await adopt(), new Set(hub.secrets.accepts('fleet'))]).toEqual(['done', new Set([3, 4])]);
});

it('names a host that sends another value under the same number', async () => {
  await give(a, { send: 3, accept: [{ ...forged, version: 3 }] });
  for (const host of [b, c]) await give(host, honest);
  await expect(adoptFromHosts(hub, 'fleet', {}, operator)).rejects.toMatchObject({ details: { hosts: ['a'] } });
  await suspendHost(hub, 'a', operator);
  expect([await adopt(), await probeHub(hub, lost.token)]).toEqual(['done', 'accepted']);
});

it('takes no new fields, even from all hosts', async () => {
  const token = encodeCredential({ password: lost.token, path: '/tmp' });
  for (const host of [a, b, c]) await give(host, { send: 3, accept: [{ version: 3, token }] });
  expect(await adopt()).toBe('credential_malformed');
});

describe('with an issuer', () => {
  async function report(created?: string, accepts: number[] = []): Promise<void> {
    const offer = { secret: 'fleet', nonce: 'A'.repeat(22) };
    const exchange = (more = {}) => c.heartbeat(hub, { body: { agent, issuers: [{ ...offer, ...more }] } });
    const { replyKey } = openOrder(
      (await exchange()).issuers?.[0]?.order as JsonObject,
      { ...offer, host: 'c' },
      keysOf(c),
    );
    await exchange({
      report: sealReport({ kind: 'command', ageMs: 0, accepts, refuses: [], created }, replyKey, hub.random),
    });
  }
  const ahead = async () => (await listHostsAhead(hub)).get('fleet');
  const sent = () => [...hub.registry.cached()].map((entry) => assignmentOf(entry, 'fleet')?.wanted?.send);

  beforeEach(async () => {
    await setIssuer(hub, 'fleet', { host: 'c' }, operator);
    await report();
  });

  it('ends a rotation that waits for its value', async () => {
    await rotateSecret(hub, { secret: 'fleet' });
    for (const host of [a, b]) await give(host, honest);
    expect([await adopt(), sent(), hub.secrets.accepts('fleet')]).toEqual(['done', [3, 3, 3], [3]]);
  });

  it('overwrites the version of a host that is ahead only with a new one that has passed its tests', async () => {
    await beat(a);
    const { to } = await rotateSecret(hub, { secret: 'fleet', overwrite: true });
    await report('a-credential-that-the-issuer-has-created');
    await report();
    expect(await ahead()).toEqual(['a']);
    await report(undefined, [to]);
    expect([sent(), await ahead()]).toEqual([[to, 1, 1], undefined]);
  });

  it('leaves hosts their version if an overwrite is canceled after it has made room', async () => {
    for (const host of [a, b]) await give(host, honest);
    const { id } = await rotateSecret(hub, { secret: 'fleet', overwrite: true });
    // The stored assignments still name a disabled version that is gone.
    await commitChange(hub, async (tx) => {
      const stored = [...(await listAssignments(tx, hub.vault, 'fleet')).values()].filter(
        (one) => one !== 'unreadable',
      );
      await issueRevisions(
        tx,
        hub.vault,
        stored.map((before) => ({ ...before, refuse: [2], before })),
      );
    });
    await rollBackRotation(hub, id, 'the issuer fails', operator);
    expect([await ahead(), await adopt()]).toEqual([['a', 'b'], 'done']);
  });
});
