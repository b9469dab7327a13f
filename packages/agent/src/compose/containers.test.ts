/** The containers of a service as the facts of a unit, and what `followUnit` makes of those. */
import type { Container } from '@rollcall/core/internal/units';
import { RETRY_MS } from '@rollcall/restarts/internal/engine';
import { followUnit, NEW_UNIT, resumeUnit, type UnitFacts, type UnitMemory } from '@rollcall/restarts/internal/units';
import { describe, expect, it } from 'vitest';
import { withUnits } from '../units/report-units.ts';
import { changesNothing, formatReplacingUnit, planReplacement } from './compose-commands.ts';
import { containerEnding, containerFacts } from './container-facts.ts';
import { configFromLabels, listDependents } from './dependents.ts';
import { isSameImage } from './same-image.ts';
import { findAddedNetwork, findOtherProxy } from './unseen-changes.ts';

const NOW_MS = 1_000_000;
const LABELS = {
  'com.docker.compose.container-number': '1',
  'com.docker.compose.project.working_dir': '/srv/my 100% shop',
  'com.docker.compose.project.config_files': '/srv/a.yaml,b.yaml',
  'com.docker.compose.project.environment_file': '/etc/shop.env',
};

function container(state: object = {}, policy = 'no'): Container {
  const State = { Status: 'running', ExitCode: 0, Error: '', StartedAt: new Date(1).toISOString(), ...state };
  const rest = {
    Id: 'one',
    RestartCount: 0,
    Mounts: [],
    Config: { Labels: LABELS },
    HostConfig: { RestartPolicy: { Name: policy } },
  };
  return { State, ...rest } as never;
}

const factsOf = (...all: Container[]) => containerFacts(all, { nowMs: NOW_MS, isQueued: false, invocation: undefined });

describe('the facts of containers', () => {
  it.each([
    [{ Health: { Status: 'starting' } }, 'no', { state: 'starting' }],
    [{ Health: { Status: 'unhealthy' } }, 'no', { state: 'running', isHealthy: false }],
    [{ Status: 'exited', ExitCode: 143 }, 'no', { state: 'inactive' }],
    [{ Status: 'exited', ExitCode: 1 }, 'no', { state: 'failed' }],
    [{ Status: 'exited', ExitCode: 1 }, 'unless-stopped', { state: 'inactive' }],
    [{ Status: 'restarting' }, 'always', { state: 'failed' }],
    [{ Status: 'created', Error: 'port is taken' }, 'always', { state: 'failed' }],
  ])('%j with the policy %s', (state, policy, facts) => {
    expect(factsOf(container(state, policy))).toMatchObject(facts);
  });

  it('take a clean exit for a stop only if someone has asked for it', () => {
    const ended = [container({ Status: 'exited' })];
    expect([new Set(['one']), new Set<string>()].map((ids) => containerEnding(ended, ids).wasStopped)).toEqual([
      true,
      false,
    ]);
  });
});

describe('a service whose file has the new version', () => {
  const file = {
    ...{ name: 'env', path: '/srv/.env', holding: 2, wanted: 2, accepted: [1, 2], writes: 1 },
    ...{ isStuck: false, isUrgent: false },
  };
  const settings = (outdated: string[], accepted = '1,2') => ({
    unmounted: ['env'],
    outdated,
    accepted: { env: accepted },
  });
  const follow = (facts: UnitFacts, memory: UnitMemory = { ...NEW_UNIT, settings: { env: 1 } }, nowMs = NOW_MS) => {
    const look = { files: [file], facts, hasTurn: true, peers: [], nowMs, startTimeoutMs: 30_000 };
    const step = followUnit(memory, { ...look, activity: undefined, ending: undefined });
    const reader = { config: { unit: 'compose:shop/web', files: [] }, memory: step.memory, facts };
    return { ...step, report: withUnits({ name: 'env', state: 'reloaded' } as never, file, [reader]) };
  };
  const running = factsOf(container());

  it('has switched only if its settings have that, however recently it has started', () => {
    expect(follow({ ...running, settings: settings([]) })).toMatchObject({ report: { state: 'reloaded' } });
    expect(follow({ ...running, settings: settings(['env']) })).toMatchObject({
      request: 'try-restart',
      report: { state: 'unreloaded' },
    });
  });

  it('passes no phase before it was checked in that', () => {
    expect(follow({ ...running, settings: settings([], '1') }).report.state).toBe('unreloaded');
  });

  it('may still need a restart while Docker has not described it', () => {
    const reader = { config: { unit: 'compose:shop/web', files: [] }, memory: NEW_UNIT, facts: undefined };
    const report = withUnits({ name: 'env', state: 'reloaded' } as never, file, [reader]);
    expect(report).toMatchObject({ state: 'unreloaded', restartsAtSwitch: true });
  });

  it('is not restarted while it has an obstacle', () => {
    const obstacle = { problem: 'compose_differs', cause: 'its settings have changed' } as const;
    const { request, report } = follow({ ...running, settings: settings(['env']), obstacle });
    expect([request, report.problem]).toEqual([undefined, 'compose_differs']);
  });

  it('holds a rotation with an edit only while a restart is to come, and says so beforehand', () => {
    const obstacle = { problem: 'compose_differs', cause: 'its settings have changed' } as const;
    const facts = { ...running, settings: settings([]), obstacle };
    const { memory, report } = follow(facts);
    const named = { problem: 'compose_differs', cause: 'compose:shop/web: its settings have changed' };
    expect(report).toMatchObject({ state: 'reloaded', programs: [{ obstacle: named }] });
    const reader = { config: { unit: 'compose:shop/web', files: [] }, memory };
    const next = withUnits({ name: 'env', state: 'reloaded' } as never, { ...file, accepted: [2, 3] }, [
      { ...reader, facts: { ...facts, settings: settings([], '2,3') } },
    ]);
    expect(next).toMatchObject({ state: 'unreloaded', ...named });
  });

  it('is named while it is unhealthy, and still restarts in its turn', () => {
    const sick = { ...running, isHealthy: false, settings: settings(['env']) };
    expect(follow({ ...sick, runningForMs: 0 }).report.cause).toBe('compose:shop/web: it fails its health check');
    expect(follow(sick)).toMatchObject({ request: 'try-restart', report: { state: 'unreloaded' } });
    expect(follow(sick).report.problem).toBeUndefined();
  });

  it("does not go back to its old version during the team's command, when only its container would restart", () => {
    const before = { activity: { addresses: [], hasProcesses: true }, holdings: { env: 2 } };
    const failure = { cause: '', before, target: '', count: 1, retryAtMs: 0, isReturning: true, isDown: true };
    const requests = [true, false].map(
      (isQueued) => follow({ ...running, isQueued }, resumeUnit({ seen: {}, failure }, true, NOW_MS)).request,
    );
    expect(requests).toEqual([undefined, 'restart']);
  });

  it('is started if a boot has cut off its restart, and stays stopped if a person has', () => {
    const facts = { ...factsOf(container({ Status: 'exited' }, 'unless-stopped')), settings: settings([]) };
    const { memory } = follow({ ...running, settings: settings(['env']) });
    expect(follow(facts, resumeUnit(memory, false, NOW_MS)).request).toBe('restart');
    expect(follow(facts).request).toBeUndefined();
  });

  it('is renewed without a start if it is stopped, and not again at once', () => {
    const facts = { ...factsOf(container({ Status: 'exited' })), settings: settings(['env']) };
    const { request, memory, report } = follow(facts);
    expect([request, report.state]).toEqual(['renew', 'unreloaded']);
    expect([1, RETRY_MS].map((ms) => follow(facts, memory, NOW_MS + ms).request)).toEqual([undefined, 'renew']);
  });
});

describe('the commands for Compose', () => {
  const target = { project: 'shop', service: 'web', containers: [container()] } as const;
  const replacement = { compose: ['/bin/compose'], docker: '/bin/docker', starts: true, front: undefined };

  it('have the files of the project, and neither pull nor touch another service', () => {
    const plan = planReplacement(target, replacement);
    const create = plan.create?.join(' ');
    const start = plan.start?.join(' ');
    expect(create).toContain(
      '--env-file /etc/shop.env --file /srv/a.yaml --file /srv/my 100% shop/b.yaml up --no-start',
    );
    for (const line of [create, start]) expect(line).toMatch(/--no-deps --no-build --pull never --scale web=1 web$/);
    expect(planReplacement(target, { ...replacement, starts: false })).not.toHaveProperty('start');
  });

  it('use Compose for a service or a dependent with hooks, also if its containers stay', () => {
    const restart = (compose: string[] | undefined) => {
      const dependents = [{ service: 'worker', containers: [container()], compose }];
      const plan = planReplacement(target, {
        ...replacement,
        compose: undefined,
        composeForHooks: compose,
        dependents,
      });
      const commands = [plan.stopWithHooks, plan.create, plan.start, plan.dependents?.[0]?.restart];
      return commands.map((words) => words?.join(' ').replace(/--project-name.*b\.yaml /, ''));
    };
    expect(restart(undefined)).toEqual([undefined, undefined, '/bin/docker start one', '/bin/docker restart one']);
    expect(restart(['compose'])).toEqual([
      'compose stop web',
      undefined,
      expect.stringContaining('compose up --detach --no-recreate'),
      'compose restart --no-deps worker',
    ]);
  });

  it('keep a path as text in a unit', () => {
    const unit = formatReplacingUnit(target, ['/bin/rollcall', 'name'], planReplacement(target, replacement), 0);
    expect(unit).toContain('ExecStart=@:/bin/rollcall name "{');
    expect(unit).toContain(String.raw`\"--project-directory\",\"/srv/my 100%% shop\"`);
  });

  it('take an answer that they do not understand for a change', () => {
    const answers = [' Container shop-web-1  Running', ' Container shop-web-1  Recreate', ''];
    expect(answers.map((text) => changesNothing(text, true))).toEqual([true, false, false]);
  });
});

describe('the dependents of a service', () => {
  it('are those with `restart: true`, each after its own dependencies', () => {
    const restart = { restart: true };
    const services = {
      proxy: { depends_on: { db: restart, web: restart } },
      web: { depends_on: { db: restart } },
      backup: { depends_on: { db: {} } },
      db: {},
    };
    expect(['db', 'web', 'proxy'].map((name) => listDependents({ services }, name))).toEqual([
      ['web', 'proxy'],
      ['proxy'],
      [],
    ]);
  });

  it('come from labels if Compose cannot read the project', () => {
    const labels = {
      project: 'shop',
      service: 'web',
      oneoff: 'False',
      depends_on: 'db:service_healthy:true,mail:service_started:false',
    };
    const Labels = Object.fromEntries(Object.entries(labels).map(([key, text]) => [`com.docker.compose.${key}`, text]));
    const config = configFromLabels([{ Config: { Labels } } as never]);
    expect(['db', 'mail'].map((name) => listDependents(config, name))).toEqual([['web'], []]);
  });
});

describe('an image with another id', () => {
  const own = { Id: 'first', RootFS: { Layers: ['a'] }, Config: { Cmd: ['run'] } };
  const running = { ...container(), Image: 'first' };

  it('is the same if it has the same layers and settings', () => {
    const byNewerCompose = { Config: { ...own.Config, Labels: { 'com.docker.compose.version': '5.5.1' } } };
    const changes = [{}, byNewerCompose, { RootFS: { Layers: ['b'] } }, { Config: { Cmd: ['debug'] } }];
    const verdicts = changes.map((change) => isSameImage(running, { ...own, Id: 'second', ...change }, own));
    expect(verdicts).toEqual([true, true, false, false]);
  });

  it("needs the container's manifest once the engine has dropped the first image", () => {
    const rebuilt = { ...own, Id: 'second', Manifests: [{ ID: 'amd64' }, { ID: 'attestation' }] };
    const descriptors = [{ digest: 'amd64' }, { digest: 'older' }, null];
    const verdicts = descriptors.map((one) =>
      isSameImage({ ...running, ImageManifestDescriptor: one }, rebuilt, undefined),
    );
    expect(verdicts).toEqual([true, false, false]);
  });
});

describe('a new container', () => {
  it('would lack a network that its Compose file does not list', () => {
    const config = { services: { web: { networks: { default: null } } }, networks: { default: { name: 'shop' } } };
    const find = (Networks: object) =>
      findAddedNetwork(
        { project: 'shop', service: 'web', containers: [{ NetworkSettings: { Networks } } as never] },
        config,
      );
    expect([find({ shop: {} }), find({ shop: {}, edge: {} })]).toEqual([undefined, 'edge']);
  });

  it("would get root's proxies, unless its settings choose one", () => {
    const none = new Map<string, string>();
    const own = new Map([['environment.HTTP_PROXY', 'http://a']]);
    expect([
      findOtherProxy({ wanted: none, actual: own }, [], {}),
      findOtherProxy({ wanted: none, actual: none }, [], { httpProxy: 'http://a' }),
      findOtherProxy({ wanted: none, actual: own }, [], { httpProxy: 'http://a' }),
      findOtherProxy({ wanted: none, actual: own }, ['HTTP_PROXY=http://a'], {}),
      findOtherProxy({ wanted: own, actual: own }, [], { httpProxy: 'http://b' }),
    ]).toEqual(['HTTP_PROXY', 'HTTP_PROXY', undefined, undefined, undefined]);
  });
});
