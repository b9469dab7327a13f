import { encodeCredential } from '@rollcall/core/issuers';
import { routes } from '@rollcall/protocol';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { answerInScope } from '../../access/operators/scope.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { setIssuer } from '../../operations/issued-login/set-issuer.ts';
import { rejoinHost } from '../../operations/join/add-host.ts';
import { evictHost, removeHost } from '../../operations/manage-hosts/end-host.ts';
import { issuePoolToken } from '../../operations/manage-pools/issue-pool-token.ts';
import { addPool, removePool, setPool } from '../../operations/manage-pools/manage-pools.ts';
import { changeParticipants, createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { addWebPool, joinWith, leave } from './pool.fixture.ts';

let hub: TestHub;
let token: string;
beforeEach(async () => {
  hub = await createTestHub();
  token = await addWebPool(hub);
});
afterEach(() => hub.close());

async function replacePool(): Promise<void> {
  await hub.wall.advance(1_000);
  await removePool(hub, 'web', operator);
  token = await addWebPool(hub);
}

describe('a host that has left its pool', () => {
  let former: TestHost;
  beforeEach(async () => {
    former = await joinWith(hub, token, 'web-1');
    await leave(hub, former);
  });

  it.each([false, true])('rejoins only that pool, not a later one with its name: %s', async (isReplaced) => {
    if (isReplaced) await replacePool();
    expect(await codeOf(rejoinHost(hub, 'web-1', undefined, operator))).toBe(isReplaced ? 'host_unknown' : 'done');
  });

  it.each([false, true])('stays out of a later pool after an eviction: %s', async (isReplaced) => {
    if (isReplaced) await replacePool();
    await createSecret(hub, { name: 'api', usedBy: ['pool:web'] }, operator);
    await evictHost(hub, 'web-1', false, operator);
    await former.rejoin(hub);
    await former.heartbeat(hub);
    expect(former.tokens.has('api')).toBe(!isReplaced);
  });

  it.each([false, true])('is not managed by the team of a later pool: %s', async (isReplaced) => {
    if (isReplaced) await replacePool();
    const call = { params: { host: 'web-1' }, body: {}, query: {} } as never;
    const evict = () => evictHost(hub, 'web-1', true, operator);
    const answer = answerInScope(hub, { pools: ['web'], secrets: [] }, routes.evictHost, call, evict);
    expect(await codeOf(answer)).toBe(isReplaced ? 'out_of_scope' : 'done');
  });
});

describe('the id of an issuer', () => {
  const value = encodeCredential({ user: 'app', password: 'the-first-password-0123456789-abcdef' });
  const makeIssuer = ({ id }: TestHost) => setIssuer(hub, 'db', { host: id, value, usedBy: [] }, operator);

  /** An order contains every version of the secret. */
  async function getsOrder(host: TestHost): Promise<boolean> {
    const { issuers } = await host.heartbeat(hub, { body: { issuers: [{ secret: 'db', nonce: 'A'.repeat(22) }] } });
    return issuers?.[0]?.order !== undefined;
  }
  const claimId = (): Promise<boolean | string> => {
    const joined = joinWith(hub, token, 'web-1');
    return joined.then(getsOrder, () => codeOf(joined));
  };

  it('goes to a machine of a pool only if the pool has the secret', async () => {
    await makeIssuer(await joinNew(hub, 'web-1'));
    await removeHost(hub, 'web-1', operator);
    expect(await claimId()).toBe('unauthenticated');
    await changeParticipants(hub, 'db', { add: ['pool:web'] }, operator);
    expect(await claimId()).toBe(true);
  });

  it('stays with a host that an operator adds again', async () => {
    await makeIssuer(await joinNew(hub, 'web-1'));
    await removeHost(hub, 'web-1', operator);
    const next = await joinNew(hub, 'web-1');
    await setPool(hub, 'web', { addHosts: ['web-1'] }, operator);
    expect(await getsOrder(next)).toBe(true);
  });

  it('is free once another host is the issuer', async () => {
    await makeIssuer(await joinNew(hub, 'web-1'));
    await removeHost(hub, 'web-1', operator);
    await setIssuer(hub, 'db', { host: (await joinNew(hub, 'db-2')).id }, operator);
    expect(await claimId()).toBe(false);
  });

  async function useOtherPool(): Promise<void> {
    await addPool(hub, 'ci', {}, operator);
    token = (await issuePoolToken(hub, 'ci', {}, operator)).token;
  }

  it.each([
    ['the same pool', async () => undefined, true],
    ['another pool', useOtherPool, 'unauthenticated'],
    ['a later pool with the name', replacePool, 'unauthenticated'],
  ])('after it has left its pool, for a machine of %s', async (_, change, outcome) => {
    const issuer = await joinWith(hub, token, 'web-1');
    await makeIssuer(issuer);
    await leave(hub, issuer);
    await change();
    expect(await claimId()).toBe(outcome);
  });
});
