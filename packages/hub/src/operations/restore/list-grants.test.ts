/** A restore brings back access. The hub repeats recorded removals, and the operator can remove the rest in time. */

import { copyFileSync, rmSync } from 'node:fs';
import { limits } from '@rollcall/core/limits';
import type { RestoreAnswer } from '@rollcall/protocol';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { changeIdentity } from '../../keys/certificates/assign-identity.ts';
import { grantNames, listNames, removeNames } from '../../keys/names/grant-names.ts';
import { createTestChecks } from '../../monitoring/health/self-checks.fixture.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { changeVerifiers } from '../../secrets/probes/change-verifiers.ts';
import { createOperatorSocket } from '../../server/operator-listener.ts';
import { addHost } from '../join/add-host.ts';
import { addOperator, removeOperator } from '../manage-access/manage-operators.ts';
import { changeParticipants } from '../manage-secrets/create-secret.ts';
import { showSecret } from '../manage-secrets/show-secret.ts';
import { approvePin, rejectPin } from '../pin-keys/decide-pin.ts';
import { observeRotations } from '../rotate/observe-rotations.ts';
import { importToken, rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';
import { showReadiness, showRotation } from '../rotate/show-rotation.ts';
import { showPin } from '../show-fleet/show-pins.ts';
import { acceptRestore, showRestore } from './accept-restore.ts';

let hub: TestHub;
let hosts: TestHost[];
const probed = new Set<string>();
beforeEach(async () => {
  probed.clear();
  const url = async ({ url }: { readonly url: string }) => {
    probed.add(new URL(url).host);
    return 'refused' as const;
  };
  hub = await createTestHub({ ask: { url } });
  hosts = [await joinNew(hub, 'web-1'), await joinNew(hub, 'web-2')];
  await importToken(hub, ['web-1', 'web-2']);
  await heartbeats();
});

async function heartbeats(): Promise<void> {
  for (let round = 0; round < 4; round += 1) {
    for (const host of hosts) await host.heartbeat(hub);
    while (await stepRotations(hub));
  }
}

const verifier = (name: string) => ({ name, url: `https://${name}.example/?key=1`, header: 'X-Node-Token' });
const identity = { identity: '/service/billing', hosts: ['web-2'] };
const probe = () => observeRotations(hub, new AbortController().signal);

/** Returns to the database as it was before `lost`. */
async function restoreAfter(lost: () => Promise<unknown> = () => addHost(hub, { host: 'later' }, operator)) {
  hub.tamper(`vacuum into '${hub.file}.backup'`);
  await lost();
  await hub.trust.save();
  await hub.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub = await hub.restart();
  expect(hub.trust.problem).toBe('behind');
}

async function post(url: string, payload: object): Promise<string> {
  const app = createOperatorSocket(hub, createTestChecks(hub), () => Promise.reject(new Error('not asked')));
  return (await app.inject({ method: 'POST', url, payload })).json<{ readonly code?: string }>().code ?? 'done';
}

async function getGrants(): Promise<RestoreAnswer['grants']> {
  const app = createOperatorSocket(hub, createTestChecks(hub), () => Promise.reject(new Error('not asked')));
  return (await app.inject({ url: '/v1/restore' })).json<RestoreAnswer>().grants;
}

it('lets the operator remove grants before a restored rotation sends them a token', async () => {
  for (const name of ['evil', 'good']) await changeVerifiers(hub, 'fleet', { add: verifier(name) }, operator);
  await changeIdentity(hub, 'assign', identity, operator);
  await rotateSecret(hub, { secret: 'fleet' });
  await stepRotations(hub);
  await restoreAfter();
  await probe();
  expect([...probed]).toEqual([]);
  expect(await getGrants()).toMatchObject({
    verifiers: [{ secret: 'fleet', name: 'evil', url: 'https://evil.example/?[redacted]' }, { name: 'good' }],
    tokens: [{ secret: 'fleet', holders: ['web-1', 'web-2'], unlisted: 0 }],
    identities: [{ identity: identity.identity, holders: ['web-2'] }],
  });

  expect(await post('/v1/secrets/fleet/verifiers', { remove: 'evil' })).toBe('done');
  expect(await post('/v1/secrets/fleet/participants', { remove: ['web-2'] })).toBe('done');
  expect(await post('/v1/identities/unassign', identity)).toBe('done');
  expect(await getGrants()).toMatchObject({
    verifiers: [{ name: 'good' }],
    tokens: [{ holders: ['web-1'] }],
    identities: [],
  });
  expect(hub.trust.problem).toBe('behind');

  await acceptRestore(hub, operator);
  await heartbeats();
  await probe();
  expect([...probed]).toEqual(['good.example']);
  expect(hosts.map((host) => host.tokens.get('fleet')?.accept.length ?? 0)).toEqual([2, 0]);
  expect(await post('/v1/secrets/fleet/verifiers', { remove: 'good' })).toBe('rotation_running');
  expect(await post('/v1/secrets/fleet/participants', { remove: ['web-1'] })).toBe('rotation_running');
});

it('removes again what an operator had removed since the backup', async () => {
  const add = (name: string, changes = {}) =>
    changeVerifiers(hub, 'fleet', { add: { ...verifier(name), ...changes } }, operator);
  for (const name of ['back', 'evil', 'good', 'moved']) await add(name);
  await changeIdentity(hub, 'assign', identity, operator);
  await restoreAfter(async () => {
    for (const remove of ['back', 'evil']) await changeVerifiers(hub, 'fleet', { remove }, operator);
    await add('back');
    await add('moved', { url: 'https://elsewhere.example/' });
    await changeParticipants(hub, 'fleet', { remove: ['web-2'] }, operator);
    await changeIdentity(hub, 'unassign', identity, operator);
  });
  const kept = { verifiers: [{ name: 'back' }, { name: 'good' }], tokens: [{ holders: ['web-1'] }], identities: [] };
  expect(Buffer.from(hub.trustStorage.bytes ?? []).toString()).not.toContain('evil.example');
  expect((await acceptRestore(hub, operator)).removedGrants).toEqual([
    { kind: 'verifier', of: 'fleet', holder: 'evil' },
    { kind: 'verifier', of: 'fleet', holder: 'moved' },
    { kind: 'token', of: 'fleet', holder: 'web-2' },
    { kind: 'identity', of: identity.identity, holder: 'web-2' },
  ]);
  expect(await getGrants()).toMatchObject(kept);
  await heartbeats();
  await rotateSecret(hub, { secret: 'fleet' });
  await heartbeats();
  await probe();
  expect([...probed].sort()).toEqual(['back.example', 'good.example']);
  expect(hosts.map((host) => host.tokens.get('fleet')?.accept.length ?? 0)).toEqual([2, 0]);
});

it.each([
  [
    ['web-1', 'web-2'],
    [{ add: ['all'] }, { remove: ['web-2'] }],
    ['web-1', 'web-2'],
  ],
  [
    ['web-1', 'web-2'],
    [{ remove: ['web-2'] }, { add: ['all'] }],
    ['web-1', 'web-2'],
  ],
  [
    ['web-1', 'web-2'],
    [{ remove: ['web-2'] }, { add: ['web-2'] }],
    ['web-1', 'web-2'],
  ],
  [['all'], [{ add: ['web-1'] }, { remove: ['all'] }], ['all']],
  [['all'], [{ remove: ['all'] }, { add: ['web-1'] }], ['all']],
  [['all'], [{ remove: ['all'] }], []],
])('takes a token from no host that still had it: %j, then %j', async (add, lost, holders) => {
  await changeParticipants(hub, 'fleet', { remove: ['web-1', 'web-2'], add }, operator);
  await restoreAfter(async () => {
    for (const body of lost) await changeParticipants(hub, 'fleet', body, operator);
  });
  await acceptRestore(hub, operator);
  expect((await getGrants())?.tokens).toMatchObject([{ holders }]);
});

it('withdraws the unused approvals of a removed operator, and no others', async () => {
  const fingerprint = 'a'.repeat(64);
  await addOperator(hub, 'ada', 'operator', operator);
  await approvePin(hub, 'web-1', fingerprint, { ...operator, id: 'ada', authMethod: 'operator-token' });
  await approvePin(hub, 'web-2', fingerprint, { ...operator, id: 'ada', authMethod: 'unix-socket' });
  const { withdrawnApprovals } = await removeOperator(hub, 'ada', operator);
  const approved = [(await showPin(hub, 'web-1')).approved, (await showPin(hub, 'web-2')).approved];
  expect([approved, withdrawnApprovals]).toEqual([[null, fingerprint], ['web-1']]);
});

it.each([
  ['/v1/secrets/fleet/verifiers', { add: verifier('new') }],
  ['/v1/secrets/fleet/participants', { add: ['all'], remove: ['web-2'] }],
  ['/v1/identities/assign', identity],
])('refuses a new grant at %s until the restore is accepted', async (url, body) => {
  await restoreAfter();
  expect(await post(url, body)).toBe('trust_unconfirmed');
  await acceptRestore(hub, operator);
  expect(await post(url, body)).toBe('done');
});

it('lists a limited number of identities and holders', async () => {
  const ids = Array.from({ length: limits.outputListRows + 2 }, (_, at) => `db-${at}`);
  for (const host of ids) {
    await addHost(hub, { host }, operator);
    for (const name of ['a', host])
      await changeIdentity(hub, 'assign', { identity: `/service/${name}`, hosts: [host] }, operator);
  }
  const { identities = [], unlistedIdentities } = (await showRestore(hub)).grants ?? {};
  expect([identities.length, unlistedIdentities]).toEqual([limits.outputListRows, 3]);
  expect([identities[0]?.holders.length, identities[0]?.unlisted]).toEqual([limits.outputListRows, 2]);
});

it('withdraws the approval of a host key that was rejected since', async () => {
  const pinned = (await showPin(hub, 'web-1')).pin?.fingerprint;
  const fingerprint = 'a'.repeat(64);
  await approvePin(hub, 'web-1', fingerprint, operator);
  await restoreAfter(() => rejectPin(hub, 'web-1', fingerprint, operator));
  expect((await showPin(hub, 'web-1')).approved).toBe(fingerprint);
  await acceptRestore(hub, operator);
  expect(await showPin(hub, 'web-1')).toMatchObject({ approved: null, pin: { fingerprint: pinned } });
});

it('shows no deadline for a master key version that the trust record rejects', async () => {
  const deadlines = async () => [
    (await showRotation(hub, 'master')).verifyUntil,
    (await showSecret(hub, hub.db, 'master')).versions.find(({ version }) => version === 1)?.verifyUntil,
    (await showReadiness(hub, [])).previousVerifiesUntil,
  ];
  await restoreAfter(async () => {
    await rotateSecret(hub);
    await heartbeats();
    expect(await deadlines()).toEqual(Array(3).fill(expect.any(String)));
    await retireRotation(hub, 'master', { now: true, exclude: ['web-1', 'web-2'] }, operator);
    await heartbeats();
  });
  await acceptRestore(hub, operator);
  await rotateSecret(hub);
  expect(await deadlines()).toEqual([null, null, null]);
  const { versions } = await showSecret(hub, hub.db, 'master');
  expect(versions.filter(({ revoked }) => revoked).map(({ version }) => version)).toEqual([1]);
  while (await stepRotations(hub));
  expect((await showRotation(hub, 'master')).rotation.phase).toBe('disable');
});

it('does not bring back a removed name', async () => {
  await grantNames(hub, { holder: 'web-1', names: ['kept.example', 'old.example'] }, operator);
  await restoreAfter(async () => void (await removeNames(hub, { holder: 'web-1', names: ['old.example'] }, operator)));
  expect(hub.names.grantedTo('web-1', 'listener')).toEqual(['kept.example']);
  await acceptRestore(hub, operator);
  expect((await listNames(hub)).names).toEqual([{ holder: 'web-1', name: 'kept.example' }]);
});
