import { copyFileSync, rmSync } from 'node:fs';
import type { FleetFile } from '@rollcall/core/internal/fleet-file';
import type { OperatorScope } from '@rollcall/protocol';
import { readFleetFile, writeFleetFile } from '@rollcall/protocol/internal/fleet-file';
import type { FastifyRequest } from 'fastify';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { transact } from '../../database/transaction.ts';
import { createTestTls } from '../../http/fleet-tls.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import type { HubStatus } from '../../monitoring/health/hub-status.ts';
import { applySetup } from '../../operations/apply/apply-setup.ts';
import { planSetup } from '../../operations/apply/plan-setup.ts';
import { exportSetup } from '../../operations/apply/read-setup.ts';
import { rotateOperatorToken } from '../../operations/manage-access/manage-operators.ts';
import { removeHost } from '../../operations/manage-hosts/end-host.ts';
import { addPool, removePool } from '../../operations/manage-pools/manage-pools.ts';
import { createSecret } from '../../operations/manage-secrets/create-secret.ts';
import { deleteSecret } from '../../operations/manage-secrets/delete-secret.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { createOperatorTcp } from '../../server/operator-listener.ts';
import { identifyByToken } from './identify.ts';
import { findOperator, type Operator, writeOperator } from './operators.ts';

const admin: Operator = { ...operator, role: 'admin' };
const own = { pools: ['web'], secrets: ['api'] };
const operators = { team: { role: 'operator', ...own } } as const;
const api = { generate: true, used_by: [] };
const waiting = { adopt_from: ['kubernetes://shop/api'], used_by: [] as string[] };

let hub: TestHub;
let authorization: string;
beforeEach(async () => {
  hub = await createTestHub();
  await apply({ pools: { web: {} }, secrets: { api }, operators });
  authorization = `Bearer ${(await rotateOperatorToken(hub, 'team', operator)).token}`;
});
afterEach(() => hub.close());

async function apply(sections: Partial<FleetFile>, prune = false): Promise<number> {
  const body = { file: { ...sections, version: 1 as const }, prune };
  const { removals } = await planSetup(hub, body, admin);
  return (await applySetup(hub, { ...body, ...(removals && { removals }) }, admin)).changes.length;
}

/** What the team's token can open. */
async function reach(): Promise<string[]> {
  const app = createOperatorTcp(hub, createTestTls(), async () => [], {} as HubStatus);
  const open: string[] = [];
  for (const url of ['/v1/pools/web', '/v1/secrets/api']) {
    await hub.wall.advance(1_000);
    const answer = await app.inject({ url, headers: { authorization } });
    if (answer.statusCode === 200) open.push(url.slice(-3));
    else expect(answer.json()).toMatchObject({ code: 'out_of_scope' });
  }
  return open;
}

const scopeOfTeam = async (): Promise<OperatorScope | undefined> =>
  (await findOperator(hub.db, hub.vault, 'team'))?.scope;

async function deleteBoth(): Promise<void> {
  await deleteSecret(hub, 'api', operator);
  await removePool(hub, 'web', operator);
}

async function createBoth(): Promise<void> {
  await createSecret(hub, { name: 'api', usedBy: [] }, operator);
  await addPool(hub, 'web', {}, operator);
}

/** Release 0.4.0 left the names in the limits. */
async function deleteLikeEarlierRelease(): Promise<void> {
  const before = (await findOperator(hub.db, hub.vault, 'team')) ?? expect.unreachable();
  await deleteBoth();
  await transact(hub.db, (tx) => writeOperator(tx, hub.vault, before));
}

it.each([
  ['commands', deleteBoth],
  ['a fleet file', () => apply({ pools: {}, secrets: {} }, true)],
  ['an earlier release', deleteLikeEarlierRelease],
])('gives a team no later pool or secret with the name of one that %s deleted', async (_, end) => {
  expect(await reach()).toEqual(['web', 'api']);
  await end();
  await createBoth();
  expect(await reach()).toEqual([]);
  await apply({ operators });
  expect(await reach()).toEqual(['web', 'api']);
});

it('keeps empty limits through an export', async () => {
  await deleteBoth();
  const { file } = readFleetFile({ file: 'fleet.yaml', text: writeFleetFile(await exportSetup(hub, undefined)) });
  await apply({ operators: {} }, true);
  await apply(file);
  expect(await scopeOfTeam()).toEqual({ pools: [], secrets: [] });
});

it('refuses a file that still gives the team the deleted name, unless the file creates it', async () => {
  await deleteSecret(hub, 'api', operator);
  expect(await codeOf(apply({ operators }))).toBe('fleet_file_invalid');
  await apply({ secrets: { api }, operators });
  expect(await reach()).toEqual(['web', 'api']);
});

it('keeps the names from an earlier release if one file creates them for the same team', async () => {
  await deleteLikeEarlierRelease();
  expect(await apply({ operators })).toBe(0);
  await apply({ pools: { web: {} }, secrets: { api }, operators });
  expect(await reach()).toEqual(['web', 'api']);
});

it('treats a secret that waits for its value as one that exists', async () => {
  await deleteLikeEarlierRelease();
  await apply({ pools: { web: {} }, secrets: { api: waiting } });
  expect((await scopeOfTeam())?.secrets).toEqual([]);
  await apply({ operators });
  await apply({ secrets: {} }, true);
  expect((await scopeOfTeam())?.secrets).toEqual([]);
  await apply({ secrets: { api: waiting }, operators });
  await createSecret(hub, { name: 'api', usedBy: [] }, operator);
  expect(await reach()).toEqual(['web', 'api']);
});

it('takes a removed pool or host out of the users of a waiting secret', async () => {
  await apply({ hosts: ['a', 'b'], secrets: { later: { ...waiting, used_by: ['a', 'b', 'pool:web'] } } });
  await removePool(hub, 'web', operator);
  await removeHost(hub, 'a', operator);
  expect((await exportSetup(hub, undefined)).secrets?.['later']?.used_by).toEqual(['b']);
});

it('refuses a request that began before the deletion', async () => {
  const raw = { rawHeaders: ['Authorization', authorization] };
  const request = { raw, ip: '192.0.2.1', method: 'GET', routeOptions: { url: '/v1/pools' } };
  const actor = await identifyByToken(hub)(request as FastifyRequest, 'viewer');
  const check = async () => actor.assertStillAccepted?.(hub.db);
  expect(await codeOf(check())).toBe('done');
  await deleteSecret(hub, 'api', operator);
  expect(await codeOf(check())).toBe('out_of_scope');
});

it('deletes a secret although the row of an operator is damaged', async () => {
  hub.tamper("update operators set role = 'admin'");
  expect(await codeOf(deleteSecret(hub, 'api', operator))).toBe('done');
});

it.each([false, true])('repeats the change after a restore, unless the team got the names back: %s', async (isBack) => {
  hub.tamper(`vacuum into '${hub.file}.backup'`);
  await deleteBoth();
  await createBoth();
  if (isBack) await apply({ operators });
  await hub.trust.save();
  await hub.db.destroy();
  for (const suffix of ['-wal', '-shm']) rmSync(hub.file + suffix, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub = await hub.restart();
  await acceptRestore(hub, operator);
  expect(await reach()).toEqual(isBack ? ['web', 'api'] : []);
});
