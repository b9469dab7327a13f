/** Teams go on deploying the manifests that they had before Rollcall. */

import { type ManagedSecret, managersOf } from '@rollcall/platforms/internal/kept-keys';
import type { RotationStatus, ScanAnswer } from '@rollcall/protocol';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { hasHelm } from '../harness/helm.ts';
import { type Cluster, startCluster } from '../harness/kubernetes.ts';
import { startWebhook } from '../harness/webhook.ts';
import { AGENT, createTeam, SHOP, secret, type Team } from './team.ts';

const OLD = 'the-token-that-the-shop-has-always-had';
const KEY = '5f1d7c0a9b3e4d28a6c1f0e7b2d94a35';
const ANNOTATIONS = { 'rollcall/secret': 'api', 'rollcall/send': 'TOKEN' };

let cluster: Cluster;
let team: Team;
let current: string;
let stopWebhook: (() => Promise<void>) | undefined;

const helm = (name: string, flags = '', values = {}) =>
  team.shell(`helm upgrade --install ${name} chart --server-side=${name === 'server'} -f - ${flags}`, {
    token: OLD,
    ...values,
  });
const kubectl = (verb: string, name: string) =>
  team.shell(`kubectl -n shop ${verb} --validate=false -f -`, secret(name, { TOKEN: OLD }));

/** Each writes the first token into the Secret with that name. */
const deployments: [how: string, name: string, deploy: () => Promise<string>][] = [
  ['helm upgrade with server-side apply', 'server', () => helm('server', '', { annotations: ANNOTATIONS })],
  ['its rollback', 'server', () => team.shell('helm rollback server 1')],
  ['helm upgrade with client-side apply', 'client', () => helm('client', '', { annotations: ANNOTATIONS })],
  ['its rollback', 'client', () => team.shell('helm rollback client 1')],
  ['kubectl apply', 'plain', () => kubectl('apply', 'plain')],
  ['kubectl apply --server-side', 'plain', () => kubectl('apply --server-side', 'plain')],
  ['kubectl replace', 'plain', () => kubectl('replace', 'plain')],
];

// Skipped where Kubernetes and Helm are not installed.
describe.skipIf(!hasHelm)('adopted Secrets', () => {
  beforeAll(async () => {
    cluster = await startCluster();
    const allowed = { adopt_from: ['kubernetes://shop/*'], used_by: ['k8s'] };
    team = await createTeam(cluster, {
      api: { ...allowed, accepted_risks: [{ code: 'no_service', for: 'all', reason: 'no pods' }] },
      session: { ...allowed, use: 'signs', lifetime: '1s' },
      login: allowed,
    });
  }, 300_000);
  afterAll(async () => {
    await Promise.allSettled([team?.fleet.close(), stopWebhook?.()]);
    await cluster?.close();
  });

  it('hold a rotation for a token that a chart deploys, and once for a history with a pasted one', async () => {
    await Promise.all([helm('server'), helm('client'), kubectl('apply', 'plain')]);
    await helm('server', '', { annotations: ANNOTATIONS });
    for (const pasted of [true, true, false]) await helm('client', '', { annotations: ANNOTATIONS, pasted });
    await patch('plain', { metadata: { annotations: ANNOTATIONS } });
    for (const name of ['server', 'client', 'plain']) await untilKept(name, OLD);
    await team.fleet.ask('POST', '/v1/rotations', { secret: 'api', auto: 'all' });
    await team.untilRotation('api', ({ blockers }) => blockers.some(({ code }) => code === 'copy_found'));
    const { hosts } = await team.fleet.ask<ScanAnswer>('GET', '/v1/secrets/api/scan');
    const places = ['client#deployed', 'client#history', 'server#deployed'].map(
      (end) => `kubernetes://shop/secrets/sh.helm.release.v1.${end}`,
    );
    expect(hosts.flatMap(({ copies }) => copies.map(({ place }) => place)).sort()).toEqual(places);
    const advice = (await team.fleet.rollcall('secret', 'scan', 'api')).stdout;
    expect(advice).toContain('webhook.enabled');
    stopWebhook = await startWebhook(cluster, { namespaces: ['shop'], agent: AGENT });
    expect(
      await team.fleet.rollcall('secret', 'dismiss', 'api', `k8s:${places[1]}`, '--reason', 'history'),
    ).toMatchObject({
      code: 0,
    });
    await team.fleet.ask('POST', '/v1/secrets/api/scan', {});
    await team.untilRotation('api', ({ rotation }) => rotation.phase === 'done');
    await stopWebhook();
    current = await team.stored('server');
    expect(current).not.toBe(OLD);
  });

  it.each(deployments)('without the webhook, are repaired after %s, which succeeds', async (how, name, deploy) => {
    await deploy();
    await untilKept(name, current);
    expect(await team.untilEvent(name, /^Repaired/)).toContain(how.startsWith('kubectl') ? 'by kubectl' : 'by helm');
  });

  it('give a signing key its format and its list, once each reader has that list', async () => {
    const annotations = { 'rollcall/secret': 'session', 'rollcall/send': 'KEY', 'rollcall/accept': 'FALLBACKS:json' };
    const env = [{ name: 'KEY', valueFrom: { secretKeyRef: { name: 'session', key: 'KEY' } } }];
    const pod = (name: string, reads: object) =>
      cluster.api('POST', `${SHOP}/pods`, {
        metadata: { name },
        spec: { containers: [{ name, image: 'app', ...reads }] },
      });
    await Promise.all([pod('single', { env }), pod('both', { envFrom: [{ secretRef: { name: 'session' } }] })]);
    await cluster.api('POST', `${SHOP}/secrets`, secret('session', { KEY }, annotations));
    await team.untilEvent('session', /^Adopted/);
    await team.fleet.ask('POST', '/v1/rotations', { secret: 'session', auto: 'all' });
    await team.untilEvent('session', /^RotationBlocked.*Each container that reads either the current key/);
    const list = JSON.parse(await team.stored('session', 'FALLBACKS'));
    expect(list).toEqual([KEY, expect.stringMatching(/^[\da-f]{32}$/)]);
    expect(await team.stored('session', 'KEY')).toBe(KEY);
    await cluster.api('DELETE', `${SHOP}/pods/single`);
    await patch('session', { metadata: { labels: { deployed: 'again' } } });
    await team.untilRotation('session', ({ rotation }) => rotation.phase === 'done');
    expect([await team.stored('session', 'KEY'), await team.stored('session', 'FALLBACKS')]).toEqual([
      list[1],
      `["${list[1]}"]`,
    ]);
  });

  it('take a bare POSTGRES_PASSWORD only as the login that the Event asks for', async () => {
    await cluster.api(
      'POST',
      `${SHOP}/secrets`,
      secret('login', { POSTGRES_PASSWORD: `${KEY.slice(4)}-pg` }, { 'rollcall/secret': 'login' }),
    );
    await team.untilEvent('login', /^AdoptionRefused.*adoption_of_password/);
    const keys = 'POSTGRES_USER,POSTGRES_PASSWORD';
    await patch('login', secret('login', { POSTGRES_USER: 'shop' }, { 'rollcall/send': keys }));
    const from = ['--store', 'kubernetes://shop/login', '--key', keys];
    expect(await team.fleet.rollcall('secret', 'import', 'login', ...from, '--issuer', 'k8s')).toMatchObject({
      code: 0,
    });
    // The import can reach the agent before the patch does, which adds an earlier Event for the password alone.
    expect(await team.untilEvent('login', /^Adopted.*POSTGRES_USER/)).toContain('POSTGRES_USER, POSTGRES_PASSWORD');
  });

  it('do not count as switched while one cannot be written', async () => {
    await patch('plain', { immutable: true });
    await team.fleet.ask('POST', '/v1/rotations', { secret: 'api', auto: 'all' });
    const { progress } = await team.untilRotation('api', ({ blockers }) =>
      blockers.some(({ problem }) => problem === 'store_refused'),
    );
    expect(progress).toMatchObject({ switched: 1, proven: 0 });
    await cluster.api('DELETE', `${SHOP}/secrets/plain`);
    await cluster.api('POST', `${SHOP}/secrets`, secret('plain', { TOKEN: current }, ANNOTATIONS));
    const done = await team.untilRotation('api', ({ rotation }) => rotation.phase === 'done');
    expect(done.progress).toMatchObject({ proven: 1 });
    current = await team.stored('plain');
  });

  it('with the webhook, rotate while a controller keeps reverting one', async () => {
    stopWebhook = await startWebhook(cluster, { namespaces: ['shop'], agent: AGENT });
    await untilKept('plain', current);
    const stored = new Set<string>();
    const revert = async () => {
      const { data } = await patch('plain?fieldManager=argocd-controller', { data: { TOKEN: btoa(OLD) } });
      stored.add(atob(data?.['TOKEN'] ?? ''));
    };
    await revert();
    await team.fleet.ask('POST', '/v1/rotations', { secret: 'api', auto: 'all' });
    await team.until('the rotation is done', async () => {
      const { rotation } = await team.fleet.ask<RotationStatus>('GET', '/v1/rotations/api');
      await revert();
      return rotation.phase === 'done';
    });
    const next = await team.stored('server');
    expect([...stored]).toEqual([current, next]);
    current = next;
    await team.stopAgent();
  });

  it.each(deployments)('with the webhook and no agent, keep their token through %s', async (_how, name, deploy) => {
    expect(await deploy()).toContain('Rollcall kept the current TOKEN');
    await untilKept(name, current);
  });

  it('with the webhook, take a value once the annotation is gone', async () => {
    await patch('plain', { metadata: { annotations: { 'rollcall/secret': null } } });
    await kubectl('apply', 'plain');
    expect(await team.stored('plain')).toBe(OLD);
  });
});

function patch(name: string, body: object): Promise<ManagedSecret> {
  return cluster.api('PATCH', `${SHOP}/secrets/${name}`, body);
}

function untilKept(name: string, token: string): Promise<unknown> {
  return team.until(`the agent keeps ${name}`, async () => {
    const found = await team.get(name);
    const isMarked = ['rollcall/secret', 'agent.rollcall/keys'].every((one) => found.metadata.annotations?.[one]);
    return isMarked && found.data?.['TOKEN'] === btoa(token) && managersOf(found, 'TOKEN').length === 0;
  });
}
