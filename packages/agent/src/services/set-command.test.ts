import { describe, expect, it } from 'vitest';
import { dropOf, dropping, tokenRevision, tokenText } from '../listener/listener.fixture.ts';
import { type Behavior, CHECK, createSetCommandHost, type SetCommandHost, WORKS } from './set-command.fixture.ts';

const MINUTE_MS = 60_000;
const LONG_MS = 10 * MINUTE_MS;
const ACCEPT = tokenRevision(2, [2, 1], 1);
const SWITCH = tokenRevision(3, [2, 1], 2);
const REVERTING = tokenRevision(4, [2, 1], 1);
const ROLLED_BACK = tokenRevision(5, [1]);
/** After the deadline of a leak, the hub lists no earlier version. */
const AFTER_LEAK = tokenRevision(9, [3]);
const FAILS: Behavior = { outcome: { kind: 'exited', status: 1 }, runsMs: 100 };
const TIMES_OUT: Behavior = { outcome: { kind: 'timed_out' }, runsMs: 30_000 };

const stateOf = (host: SetCommandHost): string | undefined => host.report().setCommand?.state;
const commandsIn = (events: string): string[] => events.match(/\d>\d/g) ?? [];

async function createAcceptingHost(behavior: Behavior = WORKS): Promise<SetCommandHost> {
  const host = await createSetCommandHost({ behavior });
  await host.enter(ACCEPT);
  return host;
}

describe('a switch', () => {
  it('runs the command once with one failed login, and hurries the report of its result', async () => {
    const host = await createAcceptingHost();
    expect(host.report().setCommand).toEqual({ revision: 2, state: 'live' });
    expect(await host.enter(SWITCH, 50)).toBe('!2 1 1>2');
    expect(host.report()).toMatchObject({ setCommand: { revision: 3, state: 'pending' }, probe: null });
    expect(host.storedVersions()).toEqual([1, 2]);
    host.services().reports.news();
    const news = host.services().reports.news();
    expect([news.aborted, await host.wait(50), news.aborted]).toEqual([false, '2', true]);
    expect([host.report().setCommand, host.storedVersions()]).toEqual([{ revision: 3, state: 'live' }, [2]]);
    expect(await host.wait(LONG_MS)).toBe('2');
    expect(host.report().probe).toMatchObject({ revision: 3, accepts: [2] });
  });

  it('stays live without a command in later revisions, and after a restart of the agent', async () => {
    const host = await createAcceptingHost();
    await host.enter(SWITCH);
    expect(await host.enter(tokenRevision(4, [2, 1], 2), 0)).toBe('');
    expect(host.report().setCommand).toEqual({ revision: 4, state: 'live' });
    expect(await host.enter(dropping(tokenRevision(5, [2]), 1))).toBe('2 !1 2');
    host.restart();
    expect([await host.wait(0), stateOf(host)]).toEqual(['', 'live']);
  });

  it('runs no command if the server already accepts the new version', async () => {
    const host = await createAcceptingHost();
    host.world.version = 2;
    expect([await host.enter(SWITCH, 0), stateOf(host)]).toEqual(['2', 'live']);
  });

  it('runs no command while no known value works, and does once the server is back', async () => {
    const host = await createAcceptingHost();
    host.world.isDown = true;
    expect([await host.enter(SWITCH), stateOf(host)]).toEqual(['!2 !1', 'failed']);
    host.world.isDown = false;
    expect([commandsIn(await host.wait(MINUTE_MS)), stateOf(host)]).toEqual([['1>2'], 'live']);
  });

  it('is live if the check succeeds, whatever the exit status was', async () => {
    const host = await createAcceptingHost({ ...FAILS, effectAfterMs: 50 });
    await host.enter(SWITCH);
    expect(stateOf(host)).toBe('live');
  });

  it('gives a slow server a few seconds, and tests the old value meanwhile', async () => {
    const host = await createAcceptingHost({ ...WORKS, effectAfterMs: 2_000 });
    expect([await host.enter(SWITCH, 3_000), stateOf(host)]).toEqual(['!2 1 1>2 !2 1 !1 2', 'live']);
  });

  it('runs no command unless both values are stored', async () => {
    const host = await createAcceptingHost();
    host.world.isDiskFull = true;
    expect(await host.enter(SWITCH)).toBe('!2 1');
    expect(host.report().setCommand).toMatchObject({ state: 'failed', cause: expect.stringContaining('ENOSPC') });
    host.world.isDiskFull = false;
    expect([commandsIn(await host.wait(MINUTE_MS)), stateOf(host)]).toEqual([['1>2'], 'live']);
  });

  it('runs no command with a damaged journal, and does not overwrite it', async () => {
    const host = await createSetCommandHost({ journal: { possible: 'damaged' } });
    expect([await host.enter(SWITCH), stateOf(host)]).toEqual(['', 'failed']);
    expect(host.world.journal).toEqual({ possible: 'damaged' });
    host.world.journal = undefined;
    expect([commandsIn(await host.wait(MINUTE_MS)), stateOf(host)]).toEqual([['1>2'], 'live']);
  });

  it('waits while the program is paused', async () => {
    const host = await createAcceptingHost();
    host.world.isPaused = true;
    expect(await host.enter(SWITCH, LONG_MS)).toBe('');
    expect(await host.services().probe()).toMatchObject([{ problem: 'service_paused' }]);
    expect(host.report()).toMatchObject({ problem: 'service_paused', setCommand: { state: 'pending' } });
    host.world.isPaused = false;
    expect([commandsIn(await host.wait(2_000)), stateOf(host)]).toEqual([['1>2'], 'live']);
  });

  it('waits for the hub after a restart of the agent, because the rotation may have been rolled back', async () => {
    const host = await createAcceptingHost();
    host.world.hasHeardFromHub = false;
    host.restart(SWITCH);
    expect([await host.wait(LONG_MS), stateOf(host)]).toEqual(['', 'pending']);
    host.world.hasHeardFromHub = true;
    expect([commandsIn(await host.wait(2_000)), stateOf(host)]).toEqual([['1>2'], 'live']);
  });
});

describe('a command that fails', () => {
  it('is reported without a secret, and retried with growing pauses', async () => {
    const host = await createAcceptingHost(FAILS);
    expect(await host.enter(SWITCH)).toBe('!2 1 1>2 !2 1 1 !2 1');
    const cause = 'the set command exited with status 1, and the server still accepts version 1';
    expect(host.report()).toMatchObject({ problem: 'set_command_failed', setCommand: { state: 'failed', cause } });
    expect(host.services().status()).toMatchObject([{ passed: false, problem: 'set_command_failed', detail: cause }]);
    expect(host.storedVersions()).toEqual([1, 2]);
    const counts: number[] = [];
    for (const ms of [50_000, 20_000, 100_000, 30_000]) counts.push(commandsIn(await host.wait(ms)).length);
    expect(counts).toEqual([0, 1, 0, 1]);
    for (const version of [1, 2]) expect(JSON.stringify(host.logged)).not.toContain(tokenText(version));
  });

  it('does not run again in the rollback', async () => {
    const host = await createAcceptingHost(FAILS);
    await host.enter(SWITCH);
    expect([await host.enter(REVERTING, 0), host.report().setCommand]).toEqual(['1', { revision: 4, state: 'live' }]);
  });

  it('keeps its pause across a restart of the agent, unless the command has been replaced', async () => {
    const host = await createAcceptingHost(FAILS);
    await host.enter(SWITCH);
    host.restart();
    expect([await host.wait(50_000), stateOf(host)]).toEqual(['', 'failed']);
    host.world.behavior = WORKS;
    host.restart(SWITCH, { setCommand: 'repaired' });
    expect([commandsIn(await host.wait(1_000)), stateOf(host)]).toEqual([['1>2'], 'live']);
  });

  it('is retried at once by `service check`, which reports the result', async () => {
    const host = await createAcceptingHost(FAILS);
    await host.enter(SWITCH);
    const check = async (): Promise<unknown> => (await Promise.all([host.services().probe(), host.wait(10_000)]))[0];
    expect(await check()).toMatchObject([{ problem: 'set_command_failed' }]);
    host.world.behavior = WORKS;
    expect(await check()).toMatchObject([{ problem: null, probes: [{ passed: true }] }]);
  });
});

describe('a rollback', () => {
  it('swaps the values if the new one is live', async () => {
    const host = await createAcceptingHost();
    await host.enter(SWITCH);
    expect([await host.enter(REVERTING, 200), stateOf(host)]).toEqual(['!1 2 2>1 1', 'live']);
  });

  it('waits for the effect of a command that is still running', async () => {
    const host = await createAcceptingHost({ ...WORKS, runsMs: 5_000, effectAfterMs: 7_000 });
    await host.enter(SWITCH, 1_000);
    host.world.behavior = WORKS;
    await host.enter(ROLLED_BACK, 5_500);
    expect(stateOf(host)).toBe('pending');
    expect([commandsIn(await host.wait(5_000)), stateOf(host), host.world.version]).toEqual([['2>1'], 'live', 1]);
  });
});

describe('a command that may take effect late', () => {
  async function rollBackAfter(behavior: Behavior): Promise<SetCommandHost> {
    const host = await createAcceptingHost(behavior);
    await host.enter(SWITCH, 40_000);
    expect(stateOf(host)).toBe('failed');
    host.world.behavior = WORKS;
    await host.enter(ROLLED_BACK);
    expect(stateOf(host)).toBe('live');
    return host;
  }

  it.each<Behavior['outcome']>([{ kind: 'timed_out' }, { kind: 'killed' }, { kind: 'exited', status: 28 }])(
    'is undone after the rollback has finished (%j)',
    async (outcome) => {
      const host = await rollBackAfter({ ...TIMES_OUT, outcome, effectAfterMs: 2 * MINUTE_MS });
      expect(commandsIn(await host.wait(2 * MINUTE_MS))).toEqual(['2>1']);
      expect([stateOf(host), host.world.version]).toEqual(['live', 1]);
    },
  );

  it('is undone after a restart of the agent, also without the hub', async () => {
    const host = await rollBackAfter({ ...TIMES_OUT, effectAfterMs: LONG_MS });
    host.world.hasHeardFromHub = false;
    host.restart();
    expect([commandsIn(await host.wait(2 * LONG_MS)), host.world.version]).toEqual([['2>1'], 1]);
  });

  it('does not make a short outage of the server a failure', async () => {
    const host = await rollBackAfter(TIMES_OUT);
    host.world.isDown = true;
    expect([await host.wait(MINUTE_MS), stateOf(host)]).toEqual(['!1 !2', 'live']);
  });
});

describe('the value that the server accepts', () => {
  it.each([false, true])('survives a leak that the host has missed (server down before: %s)', async (isDown) => {
    const host = await createSetCommandHost({ isDown });
    host.world.isDown = false;
    host.restart(AFTER_LEAK);
    expect([commandsIn(await host.wait(10_000)), host.storedVersions()]).toEqual([['1>3'], [3]]);
  });

  it('survives a time in which the host lacks the secret', async () => {
    const host = await createSetCommandHost();
    expect([await host.enter(dropOf(2)), host.report().setCommand]).toEqual(['', undefined]);
    expect(commandsIn(await host.enter(AFTER_LEAK))).toEqual(['1>3']);
  });

  it('survives a new configuration during the command', async () => {
    const host = await createAcceptingHost({ ...WORKS, runsMs: 5_000, effectAfterMs: 4_000 });
    await host.enter(SWITCH, 1_000);
    host.services().configure([], [{ ...CHECK, setCommand: 'other' }]);
    expect([commandsIn(await host.wait(10_000)), stateOf(host), host.storedVersions()]).toEqual([[], 'live', [2]]);
  });

  const behaviors: Record<string, Behavior> = {
    works: WORKS,
    'is slow': { ...WORKS, runsMs: 25_000, effectAfterMs: 24_000 },
    fails: FAILS,
    'takes effect late': { ...TIMES_OUT, effectAfterMs: 90_000 },
  };
  const cases = Object.keys(behaviors).flatMap((name) =>
    [SWITCH, ROLLED_BACK, AFTER_LEAK].map((next) => [name, next.send, next] as const),
  );

  it.each(cases)(
    'survives a crash at each point of a command that %s, if the hub then wants version %i',
    { timeout: 60_000 },
    async (name, wanted, next) => {
      let calls = 0;
      for (let hasCrashed = true; hasCrashed; calls += 1) {
        const host = await createAcceptingHost(behaviors[name]);
        host.world.crashAfterCalls = calls;
        await host.enter(SWITCH, 0);
        for (let second = 0; second < 40 && !host.world.hasCrashed; second += 1) await host.wait(1_000);
        hasCrashed = host.world.hasCrashed;
        expect(host.storedVersions(), `call ${calls}`).toContain(host.world.version);
        host.world.behavior = WORKS;
        host.restart(next);
        await host.wait(3 * MINUTE_MS);
        const { version, mostAtOnce } = host.world;
        expect([version, stateOf(host), mostAtOnce <= 1], `call ${calls}`).toEqual([wanted, 'live', true]);
      }
      expect(calls).toBeGreaterThan(15);
    },
  );
});
