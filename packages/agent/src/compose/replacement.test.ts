/** A replacement that meets a command of the team. */
import { describe, expect, it } from 'vitest';
import { type Replacement, replaceContainers } from './replacement.ts';
import { followIntent, type Intent, intentOf } from './team-commands.ts';

const subject = { project: 'shop', service: 'web', directory: '/srv/shop', composeFiles: ['/srv/shop/compose.yaml'] };

const PLAN = { subject, docker: 'docker', ids: ['old'], mustStop: false, hasUnnamedVolumes: false };

describe('a command of Compose', () => {
  const judge = (line: string, directory = '/srv/shop', ageMs = 0) =>
    intentOf({ args: `/usr/libexec/docker-compose compose ${line}`.split(' '), directory, ageMs }, subject);

  it.each([
    ['up -d --pull never', 'starts'],
    ['up web', 'attaches'],
    ['--profile down --env-file=stop up --wait worker', 'changes'],
    ['rm -f web', 'changes'],
    ['stop db', 'changes'],
    ['stop -t 5 db web', 'stops'],
    ['down --rmi all', 'stops'],
    ['logs -f', undefined],
    ['exec web rm /stop', undefined],
    ['--dry-run up -d', undefined],
    ['-p blog down', undefined],
    ['-f staging.yaml down', undefined],
  ])('`%s` in the project: %s', (line, intent) => {
    expect(judge(line)).toBe(intent);
  });

  it('applies from another directory only if it specifies the project', () => {
    const lines = ['down', '-p shop down', '--file=../compose.yaml down', '--project-directory /srv/shop down'];
    expect(lines.map((line) => judge(line, '/srv/shop/blog'))).toEqual([undefined, 'stops', 'stops', 'stops']);
  });

  it('is ignored once it has run for ten minutes', () => {
    expect([60_000, 600_000].map((ageMs) => judge('up -d', '/srv/shop', ageMs))).toEqual(['starts', undefined]);
  });

  it('overrides an earlier stop only if it starts the same service', () => {
    const after = (line: string) => followIntent(judge('down'), judge(line));
    expect(['up -d db', 'ps', 'up -d'].map(after)).toEqual(['stops', 'stops', 'starts']);
  });
});

describe('a replacement', () => {
  const steps = { stop: ['stop'], create: ['create'], restartFront: ['front'], start: ['start'] };
  /** By id: whether it runs. */
  type Containers = Record<string, boolean>;
  interface Meeting {
    readonly during: string;
    readonly leaves: Containers;
    readonly intent?: Intent;
    readonly fails?: boolean;
  }

  async function replace(meeting?: Meeting, more: Partial<Replacement> = {}, first: Containers = { old: true }) {
    let containers = first;
    let intent = undefined as Intent | undefined;
    const ran: string[] = [];
    const effects: Record<string, () => Containers> = {
      stop: () => ({ old: false }),
      create: () => ({ ours: false }),
      front: () => containers,
      start: () => ({ [Object.keys(containers)[0] ?? 'ours']: true }),
    };
    const isDone = await replaceContainers(
      { ...PLAN, ...steps, ...more },
      {
        run: async ([step = '']) => {
          ran.push(step);
          containers = effects[step]?.() ?? {};
          if (meeting?.during !== step) return true;
          [containers, intent] = [meeting.leaves, meeting.intent];
          return !meeting.fails;
        },
        listContainers: async () =>
          Object.entries(containers).map(([Id, runs]) => ({ Id, State: { Status: runs ? 'running' : '' } }) as never),
        yieldToTeam: async () => intent,
        keepAddresses: async () => true,
        releaseAddresses: async () => undefined,
        pause: async () => undefined,
      },
    );
    return [isDone, ran.join(' '), containers];
  }

  it('stops the old container before Compose creates the new one', async () => {
    expect(await replace()).toEqual([true, 'stop create front start', { ours: true }]);
  });

  it('keeps the container that a concurrent `up` has created', async () => {
    const met = { during: 'stop', leaves: { theirs: true }, intent: 'changes' } as const;
    expect(await replace(met)).toEqual([true, 'stop', { theirs: true }]);
  });

  it('creates no container after a command for another service, because the files may have changed', async () => {
    const met = { during: 'stop', leaves: { old: false }, intent: 'changes' } as const;
    expect(await replace(met)).toEqual([true, 'stop front start', { old: true }]);
  });

  it.each(['stop', 'create'])('does not undo a `down` or `stop` during its %s', async (during) => {
    for (const leaves of [{}, { any: false }])
      expect(await replace({ during, leaves, intent: 'stops' })).toEqual([
        true,
        expect.not.stringContaining('start'),
        leaves,
      ]);
  });

  it('does not bring back a container that someone has removed without Compose', async () => {
    expect(await replace({ during: 'stop', leaves: {} })).toEqual([true, 'stop', {}]);
  });

  it('repairs a conflict that has left no container, unless a new one would lack a volume', async () => {
    const conflict = { during: 'create', leaves: {}, intent: 'changes', fails: true } as const;
    expect(await replace(conflict)).toEqual([true, 'stop create front start', { ours: true }]);
    expect(await replace(conflict, { hasUnnamedVolumes: true })).toEqual([false, 'stop create', {}]);
  });

  it('starts the old container again if Compose cannot create another, and fails', async () => {
    const failure = { during: 'create', leaves: { old: false }, fails: true };
    expect(await replace(failure)).toEqual([false, 'stop create front start', { old: true }]);
  });

  it('recreates a stopped container, but not one that someone has just started', async () => {
    const renewal = { stop: undefined, start: undefined };
    expect(await replace(undefined, renewal, { old: false })).toEqual([true, 'create', { ours: false }]);
    expect(await replace(undefined, renewal)).toEqual([true, '', { old: true }]);
  });
});

describe('a replacement with hooks and dependents', () => {
  interface Faults {
    /** The step that fails. */
    readonly failing?: string;
    /** What the health check of the new container reports after its start. */
    readonly health?: string;
    readonly mustStop?: boolean;
    /** What the team does once the service runs again. The worker is down by then. */
    readonly intent?: Intent;
  }

  async function replace({ failing, health = 'healthy', mustStop = false, intent }: Faults = {}) {
    const steps: string[] = [];
    const step = async (name: string) => {
      steps.push(name);
      return name !== failing;
    };
    const stateOfWeb = () =>
      steps.includes('start')
        ? { Status: 'running', Health: { Status: steps.includes('pause') ? health : 'starting' } }
        : { Status: steps.includes('stop') ? 'exited' : 'running' };
    const dependents = [{ service: 'worker', ids: ['old'], restart: ['restart'] }];
    const isDone = await replaceContainers(
      { ...PLAN, mustStop, stopWithHooks: ['hooks'], stop: ['stop'], start: ['start'], dependents },
      {
        run: ([name = '']) => step(name),
        listContainers: async (service) => [
          { Id: 'old', RestartCount: 0, State: service === 'web' ? stateOfWeb() : { Status: 'exited' } } as never,
        ],
        yieldToTeam: async () => (steps.includes('start') ? intent : undefined),
        keepAddresses: (service) => step(`keep:${service}`),
        releaseAddresses: async () => void (await step('release')),
        pause: async () => void (await step('pause')),
      },
    );
    return [isDone, steps.join(' ')];
  }
  const OWN = 'keep:web hooks stop keep:web start release pause';
  const ALL = `${OWN} keep:worker restart release`;

  it('keeps each address, and restarts a dependent once the service is healthy', async () => {
    expect(await replace()).toEqual([true, ALL]);
    expect(await replace({ health: 'unhealthy' })).toEqual([true, OWN]);
    expect(await replace({ failing: 'restart' })).toEqual([false, ALL]);
  });

  it('leaves the service running if `pre_stop` or a placeholder fails, unless it must stop', async () => {
    expect(await replace({ failing: 'hooks' })).toEqual([false, 'keep:web hooks release']);
    expect(await replace({ failing: 'keep:web' })).toEqual([false, 'keep:web release']);
    for (const failing of ['hooks', 'keep:web'])
      expect(await replace({ failing, mustStop: true })).toEqual([true, ALL]);
  });

  it('does not start a dependent that the team may have stopped', async () => {
    expect(await replace({ intent: 'changes' })).toEqual([true, OWN]);
  });
});
