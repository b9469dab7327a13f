/**
 * A scenario of `cluster.test.ts` that tests adoption, in which the hub takes over the token in an annotated Kubernetes
 * Secret. It adopts Secrets, rotates the token, replaces the agent, and then releases Secrets from Rollcall's
 * management. The hub and the agent run as plain processes, which cost less than pods.
 */

import { connectKubernetes, pathOf } from '@rollcall/platforms/adapters/kubernetes';
import type { Secret } from '@rollcall/platforms/internal/kubernetes-objects';
import type { RotationStatus } from '@rollcall/protocol';
import { expect } from 'vitest';
import { createFleet, type Fleet } from '../harness/fleet.ts';
import type { TestCluster } from './harness/cluster.ts';

const OLD = 'the-token-that-the-till-has-always-had';
const OTHER = 'a-token-that-the-hub-has-never-seen';
const annotations = { 'rollcall/secret': 'till' };

interface Event {
  readonly involvedObject: { readonly name: string };
  readonly reason: string;
  readonly message: string;
}

/** What the steps of the scenario share. A `place` identifies a Secret as `NAMESPACE/NAME`. */
interface Scene extends Pick<TestCluster, 'kubectl' | 'apply'> {
  readonly fleet: Fleet;
  readonly dataOf: (place: string) => Promise<Record<string, string>>;
  readonly eventsOf: (place: string) => Promise<string[]>;
  readonly untilEvent: (place: string, pattern: RegExp) => Promise<string>;
  readonly until: Fleet['waitUntil'];
}

/** Runs the whole scenario, and finally checks that no token appears in Events or in the last log lines. */
export async function adoption({ kubectl, apply, shell, until: wait }: TestCluster): Promise<void> {
  const env = { KUBECONFIG: await shell('printf %s "$KUBECONFIG"') };
  const fleet = await createFleet({ hubFlags: ['--heartbeat', '1s', '--quiet-window', '2s'], env });
  const api = connectKubernetes(env);
  const { signal } = new AbortController();
  const until: Scene['until'] = (what, probe) => wait(what, probe, { everyMs: 500, story: fleet.story });
  const dataOf: Scene['dataOf'] = async (place) => {
    const [namespace = '', name] = place.split('/');
    const { data = {} } = await api.get<Secret>(pathOf(namespace, 'secrets', name), signal);
    return Object.fromEntries(Object.entries(data).map(([key, text]) => [key, atob(text)]));
  };
  const eventsOf: Scene['eventsOf'] = async (place) => {
    const [namespace, name] = place.split('/');
    const { items } = await api.get<{ items: Event[] }>(`/api/v1/namespaces/${namespace}/events`, signal);
    return items.filter((one) => one.involvedObject.name === name).map((one) => `${one.reason}: ${one.message}`);
  };
  const untilEvent: Scene['untilEvent'] = (place, pattern) =>
    until(`${place} has the Event ${pattern}`, async () => (await eventsOf(place)).find((line) => pattern.test(line)));
  const scene = { kubectl, apply, fleet, dataOf, eventsOf, untilEvent, until };
  try {
    const replaceAgent = await adopt(scene);
    const current = await rotate(scene);
    await replaceAgent(current);
    await release(scene, current);
    const shown = (await kubectl('events -n till')) + (await kubectl('events -n till-jobs')) + fleet.story();
    for (const token of [OLD, OTHER, current]) expect(shown).not.toContain(token);
  } finally {
    await fleet.close();
  }
}

function secret(name: string, stringData: object, metadata: object = { annotations }): object {
  return { apiVersion: 'v1', kind: 'Secret', metadata: { name, ...metadata }, stringData };
}

const apiData = { send: `${OLD}\n`, list: OLD, password: 'theirs' };

/** Applies a fleet file that lets the secret `till` be adopted from these Kubernetes Secrets only. */
async function allow({ fleet }: Scene, ...places: readonly string[]): Promise<void> {
  const till = {
    adopt_from: places.map((one) => `kubernetes://${one}`),
    used_by: ['all'],
    policy: { unattended: true },
  };
  const file = fleet.write('fleet.json', JSON.stringify({ version: 1, secrets: { till } }));
  expect(await fleet.rollcall('apply', '-f', file)).toMatchObject({ code: 0 });
}

/**
 * Starts an agent, and checks which Secrets it adopts and which it refuses. Returns a later step, which first restarts
 * the agent with its state, and then replaces it with a new host.
 */
async function adopt(scene: Scene): Promise<(current: string) => Promise<void>> {
  const { fleet, kubectl, apply, dataOf, eventsOf, until, untilEvent } = scene;
  const namespaces = ['till', 'till-jobs'];
  await apply(
    'till',
    ...namespaces.map((name) => ({ apiVersion: 'v1', kind: 'Namespace', metadata: { name } })),
    secret('api', apiData),
    secret('stranger', { token: `rollcall-${'0'.repeat(32)}` }),
  );
  await allow(scene, 'till/api', 'till-jobs/*');
  const flags = ['--adopt-namespaces', namespaces.join()];
  let agent = fleet.startAgent('first', ...flags, '--join', fleet.write('join', await fleet.addHost('first')));
  await untilEvent('till/stranger', /AdoptionRefused.*adopt_from/);
  await untilEvent('till/api', /AdoptionRefused.*Its keys are: list, password, send/);
  await kubectl('annotate -n till secret/api rollcall/accept=list:comma');
  await untilEvent('till/api', /^Adopted/);

  await apply('till-jobs', secret('same', { token: OLD }), secret('other', { token: OTHER }));
  await untilEvent('till-jobs/other', /AdoptionRefused.*Nothing was overwritten/);
  expect(await dataOf('till-jobs/other')).toEqual({ token: OTHER });
  await apply('till-jobs', secret('other', { token: `rollcall-${'1'.repeat(32)}` }));
  await untilWritten(scene, 'first');
  expect([await dataOf('till/api'), await dataOf('till-jobs/other')]).toEqual([apiData, { token: OLD }]);

  return async (current) => {
    await agent.kill('SIGTERM');
    await kubectl('delete -n till secret/api');
    await apply('till', secret('api', apiData, {}));
    agent = fleet.startAgent('first', ...flags);
    await until('the recreated Secret is repaired', async () => (await dataOf('till/api'))['list'] === current);
    await until('it has its annotations', async () =>
      (await kubectl('get -n till secret/api -o yaml')).includes('list:comma'),
    );

    await agent.kill('SIGTERM');
    await apply('till-jobs', secret('same', { token: OLD }));
    fleet.startAgent('second', ...flags, '--join', fleet.write('join-2', await fleet.addHost('second')));
    await untilEvent('till-jobs/same', /^Adopted.*no accepted version/);
    await untilWritten(scene, 'second');
    expect(await dataOf('till-jobs/same')).toEqual({ token: current });
    expect((await eventsOf('till-jobs/same')).filter((line) => line.startsWith('RotationDone'))).toHaveLength(1);
    expect(await fleet.rollcall('host', 'remove', 'first', '--yes')).toMatchObject({ code: 0 });
  };
}

/** Waits until the host's agent reports that all three adopted Secrets are up to date. */
async function untilWritten({ fleet, until }: Scene, host: string): Promise<void> {
  await until(
    'three Secrets are current',
    async () => (await fleet.agentStatus(host)).tokenFiles?.filter(({ state }) => state === 'reloaded').length === 3,
  );
}

/**
 * Rotates the token, checks the contents of the Secrets in the accept phase and afterwards, and returns the new token.
 */
async function rotate({ fleet, dataOf, untilEvent }: Scene): Promise<string> {
  await fleet.ask('POST', '/v1/rotations', { secret: 'till', auto: 'all' });
  await untilEvent('till/api', /RotationBlocked.*phase accept.*No service is probed.*rollcall\/probe=/);
  const { send, list = '' } = await dataOf('till/api');
  const [first, current = ''] = list.split(',');
  expect([send, first]).toEqual([apiData.send, OLD]);
  for (const code of ['no_service', 'probe_missing'])
    expect(
      await fleet.rollcall('rotation', 'accept', 'till', code, '--for', 'all', '--reason', 'no pods'),
    ).toMatchObject({ code: 0 });
  await untilEvent('till-jobs/same', /^RotationDone/);
  expect(await dataOf('till/api')).toEqual({ ...apiData, send: `${current}\n`, list: current });
  expect(await dataOf('till-jobs/same')).toEqual({ token: current });
  expect(await dataOf('till/stranger')).toEqual({ token: expect.stringMatching(/^rollcall-0+$/) });
  return current;
}

/**
 * Releases one Secret by removing its annotation, and another by removing it from `adopt_from`. Checks that both keep
 * their token, and that they stop the next rotation until an operator deals with them.
 */
async function release(scene: Scene, current: string): Promise<void> {
  const { fleet, kubectl, dataOf, until, untilEvent } = scene;
  await kubectl('replace -n till-jobs -f -', JSON.stringify(secret('other', { token: OLD }, {})));
  await until('the replaced Secret is repaired', async () => (await dataOf('till-jobs/other'))['token'] === current);
  await kubectl('annotate -n till-jobs secret/same rollcall/secret-');
  await kubectl('annotate -n till secret/api rollcall/accept- rollcall/send=send');
  await untilEvent('till/api', /^Adopted.* in these keys: send\./);
  const events = [await untilEvent('till-jobs/same', /^Released.*was removed/)];
  await allow(scene, 'till/api');
  await fleet.ask('POST', '/v1/rotations', { secret: 'till', auto: 'all' });
  events.push(await untilEvent('till-jobs/other', /^Released.*no longer allows/));
  await until('both hold the rotation', async () => {
    const { rotation, unverified = [] } = await fleet.ask<RotationStatus>('GET', '/v1/rotations/till');
    return rotation.phase === 'observe' && unverified.filter(({ code }) => code === 'store_orphaned').length === 2;
  });
  for (const event of events)
    expect(await fleet.rollcall(...(/`rollcall (.*)`/.exec(event)?.[1]?.split(' ') ?? []))).toMatchObject({ code: 0 });
  for (const name of ['same', 'other']) expect(await dataOf(`till-jobs/${name}`)).toEqual({ token: current });
  expect(await dataOf('till/api')).toEqual({ ...apiData, send: expect.not.stringContaining(current), list: current });
  await kubectl('delete -n till-jobs secret/same secret/other');
  await kubectl('patch -n till secret/api -p {"data":{"list":null}}');
  await fleet.ask('POST', '/v1/secrets/till/scan', {});
  await untilEvent('till/api', /^RotationDone.*to 3/);
}
