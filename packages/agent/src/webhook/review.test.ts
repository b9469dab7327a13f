import { usesOf } from '@rollcall/platforms/internal/kubernetes-objects';
import { PlatformError } from '@rollcall/platforms/secret-store';
import { describe, expect, it } from 'vitest';
import type { Container, NetworkPolicy, Pod, PodSpec } from './objects.ts';
import { isNotWrapped, type Reviewer, review, type Verdict } from './review.ts';

interface Scene extends Partial<Record<'container' | 'spec' | 'service' | 'ingress', object>> {
  readonly run?: string;
  readonly annotations?: Record<string, string>;
  readonly policy?: NetworkPolicy['spec'];
  readonly reviewer?: Partial<Reviewer>;
}

const TOKEN = 'the-current-token-of-the-api';
const adopted = { 'rollcall/secret': 'api', 'rollcall/accept': 'accept:lines', 'rollcall/probe': 'api/nodes' };
const token = { name: 'TOKEN', valueFrom: { secretKeyRef: { name: 'api', key: 'token' } } };
const app = { name: 'app', command: ['serve'], env: [token], ports: [{ name: 'http', containerPort: 80 }] };
const numeric = { ports: [{ targetPort: 80 }] };
const routed = { rules: [{}, { http: { paths: [{ backend: { service: { name: 'api' } } }] } }] };
const only80 = [{ ports: [{ port: 80 }] }];

function podOf({ run = 'true', container, spec }: Scene): Pod {
  const metadata = { labels: { app: 'api' }, annotations: { 'rollcall/run': run } };
  return { metadata, spec: { containers: [{ ...app, ...container }], ...spec } };
}

function ask(kind: string, request: { object: object; oldObject?: object }, scene: Scene = {}): Promise<Verdict> {
  const { annotations = adopted, service, policy, ingress } = scene;
  const metadata = { name: 'api' };
  const around = {
    secrets: [{ metadata: { ...metadata, annotations }, data: { token: btoa(TOKEN) } }, { metadata: { name: 'pull' } }],
    services: [{ metadata, spec: { selector: { app: 'api' }, ports: [{ targetPort: 'http' }], ...service } }],
    ingresses: ingress ? [{ metadata, spec: ingress }] : [],
    policies: policy ? [{ metadata, spec: policy }] : [],
  };
  return review(
    { uid: '1', kind: { kind }, namespace: 'shop', userInfo: { username: 'ada' }, ...request },
    {
      agent: 'agent',
      image: 'rollcall',
      pullSecrets: [],
      syntax: { split: (text) => text.match(/\S+/g) ?? [], normalize: (flags) => flags, check: () => undefined },
      readSurroundings: () => Promise.resolve(around),
      ...scene.reviewer,
    },
  );
}

async function wrap(scene: Scene): Promise<PodSpec & { readonly last: Container }> {
  const pod = podOf(scene);
  const object = { ...pod, metadata: { ...pod.metadata, ownerReferences: [{ kind: 'ReplicaSet' }] } };
  const verdict = await ask('Pod', { object }, scene);
  expect(verdict).toMatchObject({ warnings: [], patch: [{ path: '/spec' }, { path: '/metadata' }] });
  for (const text of [TOKEN, btoa(TOKEN)]) expect(JSON.stringify(verdict)).not.toContain(text);
  const spec = verdict.patch[0]?.value as PodSpec;
  return { ...spec, last: spec.containers.at(-1) as Container };
}

describe('a pod with rollcall/run', () => {
  it('is wrapped before its Secret has a list, and only once', async () => {
    const { last, ...spec } = await wrap({ annotations: { ...adopted, 'rollcall/header': 'Authorization' } });
    expect(last.command?.join(' ')).toBe(
      '/rollcall/rollcall run --secret=TOKEN=/rollcall-secret/token --accept-file=/rollcall-secret/accept --share-port --listen=:7447 --to=:80 --ready-path=/nodes --header=Authorization --',
    );
    expect(last).toMatchObject({ args: ['serve'], ports: [{ name: 'http', containerPort: 7447 }] });
    for (const scene of [{ spec }, { run: 'false' }])
      expect(await ask('Pod', { object: podOf(scene) })).toEqual({ patch: [], warnings: [] });
  });

  it.each([{}, { env: [], envFrom: [{ prefix: 'APP_', secretRef: { name: 'api' } }] }])(
    'keeps no token in a variable: %j',
    async (container) => {
      const waysOf = (spec: PodSpec): string[] => usesOf(spec, 'api', ['token', 'accept']).map(({ way }) => way);
      expect(waysOf(podOf({ container }).spec)).toContain('variable');
      expect(waysOf(await wrap({ container }))).toEqual(['mount', 'mount']);
    },
  );

  it('takes the entrypoint from the annotation, and the token into its arguments', async () => {
    const { last } = await wrap({ run: '-- tini -- app', container: { args: ['-t=$(TOKEN)', '$$(TOKEN)', '$(B)'] } });
    expect(last.args).toEqual(['tini', '--', 'app', '-t={rollcall:TOKEN}', '$$(TOKEN)', '$(B)']);
  });

  it.each([
    ['true', /^Every caller .* from 127\.0\.0\.1.* --no-share-port /],
    ['--no-share-port', /^Callers with the token.* from 127\.0\.0\.1/],
  ])('with %s tells whoever deploys it which callers come from loopback', async (run, warning) => {
    const pod = podOf({ run });
    for (const verdict of [
      await ask('Pod', { object: pod }),
      await ask('Deployment', { object: { spec: { template: pod } } }),
    ])
      expect([verdict.warnings, isNotWrapped(verdict)]).toEqual([[expect.stringMatching(warning)], false]);
  });

  it.each([
    [undefined, 'rollcall'],
    ['', 'rollcall'],
    ['cache,tmp', 'cache,tmp,rollcall'],
    ['rollcall,cache', 'rollcall,cache'],
  ])('lets the autoscaler remove its node, after the volumes %j', async (own, listed) => {
    const key = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes';
    const { metadata, spec } = podOf({});
    const annotations = { ...metadata.annotations, ...(own !== undefined && { [key]: own }) };
    const object = { metadata: { ...metadata, annotations }, spec };
    const { patch } = await ask('Pod', { object });
    expect(patch.find(({ path }) => path === '/metadata')?.value ?? object.metadata).toEqual({
      ...metadata,
      annotations: { ...annotations, [key]: listed },
    });
    expect(patch[0]?.value).toMatchObject({ volumes: expect.arrayContaining([{ name: 'rollcall', emptyDir: {} }]) });
  });

  it('does not share its port with --no-share-port', async () => {
    const container = {
      readinessProbe: { httpGet: { path: '/up?full', port: 80 } },
      livenessProbe: { httpGet: { port: 9 } },
    };
    const { last } = await wrap({ run: '--no-share-port --exempt-path=/up -- app --no-share-port', container });
    expect(last.command?.join(' ')).toMatch(
      /accept --listen=:7447 --to=:80 --ready-path=\/nodes --exempt-path=\/up --$/,
    );
    expect(last.args).toEqual(['app', '--no-share-port']);
  });

  it('keeps its port if the program moves', async () => {
    const container = { env: [{ name: 'PORT', value: '80' }, token] };
    const { last } = await wrap({ run: 'PORT=81 --to=:81', service: numeric, container });
    expect(last).toMatchObject({ ports: app.ports, env: [{ name: 'PORT', value: '81' }, { name: 'TOKEN' }] });
    expect(last.command).toEqual(expect.arrayContaining(['--listen=:80', '--to=:81']));
  });

  it('keeps other containers and pull secrets, and installs under the rules of the container', async () => {
    const rules = { resources: { limits: { memory: '1G' } }, securityContext: { runAsNonRoot: true } };
    const other = { name: 'exporter', env: [token] };
    const spec = { containers: [other, { ...app, ...rules }], imagePullSecrets: [{ name: 'own' }] };
    expect(await wrap({ spec, reviewer: { pullSecrets: ['absent', 'pull'] } })).toMatchObject({
      containers: [other, rules],
      initContainers: [rules],
      imagePullSecrets: [{ name: 'own' }, { name: 'pull' }],
    });
  });

  it('has probes that outlast a restart', async () => {
    const container = { readinessProbe: { httpGet: { path: '/', port: 80 } }, livenessProbe: { exec: {} } };
    expect((await wrap({ container })).last).toMatchObject({
      startupProbe: { httpGet: { port: 7447, httpHeaders: [{ name: 'x-rollcall-pod-started' }] } },
      readinessProbe: { httpGet: { path: '/', port: 7447 }, timeoutSeconds: 31 },
      livenessProbe: { exec: {}, failureThreshold: 12 },
    });
  });

  it.each([
    ['true', 80],
    ['HOST=127.0.0.1', 7447],
  ])('with %s has its TCP probes at %i', async (run, port) => {
    const probe = { tcpSocket: { port: 'http' } };
    const { last } = await wrap({ run, container: { startupProbe: probe, livenessProbe: probe } });
    expect([last.startupProbe?.tcpSocket, last.livenessProbe?.tcpSocket]).toEqual([undefined, { port }]);
  });

  it.each<Scene>([
    { policy: { podSelector: {}, ingress: [{}, { ports: [{ port: 'http' }, { port: 80, endPort: 8000 }] }] } },
    { policy: { podSelector: { matchExpressions: [{ key: 'app', operator: 'DoesNotExist' }] }, ingress: only80 } },
    { run: '--trusted-proxy=10.0.0.0/8', ingress: routed },
    { run: '--secret=B', container: { env: [token, { ...token, name: 'B' }] } },
    { run: 'PORT=81 --to=:81', service: numeric, container: { ports: undefined } },
  ])('is wrapped with %j', async (scene) => {
    expect((await wrap(scene)).initContainers).toHaveLength(1);
  });

  it.each<[string, Scene]>([
    ['ENTRYPOINT and CMD', { container: { command: undefined } }],
    ['secretKeyRef or envFrom', { container: { env: [] } }],
    ['rollcall/accept=accept:lines', { annotations: {} }],
    ['KEY:comma', { annotations: { ...adopted, 'rollcall/accept': 'accept' } }],
    ['a Service that routes', { service: { selector: { app: 'other' } } }],
    ['api:PORT_NAME/nodes', { service: { ports: [{ targetPort: 'http' }, { targetPort: 9 }] } }],
    ['List the port http', { container: { ports: [] } }],
    ['targetPort of service/api', { service: numeric }],
    ['headless', { service: { clusterIP: 'None' } }],
    ['networkpolicy/api', { policy: { podSelector: {}, ingress: only80 } }],
    ['--listen=:PORT', { container: { ports: [...app.ports, { containerPort: 7447 }] } }],
    ['--secret=TOKEN or --secret=B', { container: { env: [token, { ...token, name: 'B' }] } }],
    ['probes and hooks', { container: { livenessProbe: { exec: { command: ['check $TOKEN'] } } } }],
    ['--tls-cert', { container: { livenessProbe: { httpGet: { port: 'http', scheme: 'HTTPS' } } } }],
    ['LD_PRELOAD', { run: 'LD_PRELOAD=a.so' }],
    ['memory limit', { container: { resources: { limits: { memory: '64Mi' } } } }],
    ['separated by spaces', { run: '-- ["/bin/server"]' }],
    ['a path that requires the token', { container: { livenessProbe: { httpGet: { port: 80, path: '/nodes' } } } }],
    ['--trusted-proxy', { ingress: routed }],
    ['Remove --share-port or', { run: '--share-port --no-share-port' }],
    [
      '--exempt-path=/up to',
      { run: '--no-share-port', container: { livenessProbe: { httpGet: { port: 80, path: 'up?a' } } } },
    ],
    [
      '--exempt-path=/grpc.health.v1.Health/Check',
      { run: '--no-share-port', container: { livenessProbe: { grpc: { port: 80 } } } },
    ],
    [
      '--exempt-path=/quit',
      { run: '--no-share-port', container: { lifecycle: { preStop: { httpGet: { port: 'http', path: '/quit' } } } } },
    ],
    ['hostNetwork', { spec: { hostNetwork: true } }],
    ['Rename', { spec: { volumes: [{ name: 'rollcall' }] } }],
    ['pull secret absent', { reviewer: { pullSecrets: ['absent'] } }],
    ['can read', { reviewer: { readSurroundings: () => Promise.reject(new PlatformError('denied', 'no')) } }],
  ])('starts unchanged, and its team reads: %s', async (advice, scene) => {
    const said = expect.stringContaining(advice);
    expect(await ask('Pod', { object: podOf(scene) }, scene)).toMatchObject({
      patch: [{ path: '/metadata', value: { annotations: { 'rollcall/not-wrapped': said } } }],
    });
    const object = { spec: { template: podOf(scene) } };
    expect(await ask('Deployment', { object }, scene)).toEqual({ patch: [], warnings: [said] });
  });
});

it('lets only the agent change a kept key', async () => {
  const metadata = { name: 'api', annotations: { ...adopted, 'agent.rollcall/keys': 'token' } };
  const update = { oldObject: { metadata, data: { token: 'now' } }, object: { metadata, data: { token: 'old' } } };
  const kept = { op: 'add', path: '/data', value: { token: 'now' } };
  expect((await ask('Secret', update)).patch).toContainEqual(kept);
  expect((await ask('Secret', update, { reviewer: { agent: 'ada' } })).patch).not.toContainEqual(kept);
});
