import { describe, expect, it } from 'vitest';
import { URGENT_DRAIN_MS } from '../engine/steps.ts';
import { hostWith } from './host.fixture.ts';

const RUNNING = { is: 'running' } as const;
const SUCCEEDED = { is: 'succeeded' } as const;
const FAILED = { is: 'failed', cause: 'exited with status 4' } as const;

describe('a tied unit', () => {
  it('restarts with its unit, and lets the rotation continue if it stays up', () => {
    const host = hostWith().withProxy();
    expect([host.pass(20, { wanted: 2 }), host.proxy?.run, host.memory.state.name]).toEqual([
      'write 2,try-restart',
      2,
      'idle',
    ]);
  });

  it('fails the restart if it does not start, until it runs again', () => {
    const host = hostWith({ isProxyBroken: true }).withProxy();
    expect(host.pass(30, { wanted: 2 })).toBe('write 2,try-restart,write 1,restart');
    expect(host.cause).toMatch(/^with version 2, it took down proxy.service, which exited with status 1/);
    expect([host.pass(20, { wanted: 1 }), host.memory.state.name]).toEqual(['restart', 'failed']);
    host.withProxy().pass(40);
    expect(host.memory.state.name).toBe('idle');
  });

  it.each([
    ['after a rollback', [1, 2], 'write 2,try-restart,write 1,restart', 'start'],
    ['if no rollback is possible', [2], 'write 2,try-restart', 'start'],
  ])('does not shorten the pauses between retries while it stays down, %s', (_title, accepted, attempt, retry) => {
    const host = hostWith({ isProxyBroken: true }).withProxy();
    expect(host.pass(55, { wanted: 2, accepted })).toBe(attempt);
    expect(host.pass(240)).toBe(retry);
  });

  it('starts again after the rollback of a version that did not start', () => {
    const host = hostWith({ failsWith: 2 }).withProxy();
    expect([host.pass(30, { wanted: 2 }), host.loaded, host.proxy?.state]).toEqual([
      'write 2,try-restart,write 1,restart',
      1,
      'running',
    ]);
  });

  it('restarts with its group if it hangs, although its unit already runs with the wanted version', () => {
    const host = hostWith().withProxy();
    Object.assign(host.proxy ?? {}, { hangingRun: 2 });
    expect(host.pass(100, { wanted: 2, accepted: [2] })).toBe('write 2,try-restart');
    expect(host.cause).toContain('took down proxy.service');
    expect([host.pass(200), host.proxy?.run, host.memory.state.name]).toEqual(['restart', 3, 'idle']);
  });

  it('is only started again while its unit already runs with the wanted version', () => {
    const host = hostWith({ isProxyBroken: true }).withProxy();
    host.pass(40, { wanted: 2 });
    const { run } = host.app;
    expect(new Set(host.pass(7_200, { wanted: 1 }).split(','))).toEqual(new Set(['start']));
    host.isProxyBroken = false;
    host.pass(3_700);
    expect([host.app.run, host.proxy?.state, host.memory.state.name]).toEqual([run, 'running', 'idle']);
  });

  it('lets the rotation continue soon after an operator has repaired it', () => {
    const host = hostWith({ isProxyBroken: true }).withProxy();
    host.pass(400, { wanted: 2 });
    host.isProxyBroken = false;
    Object.assign(host.proxy ?? {}, { state: 'running', startedAtMs: host.nowMs });
    expect([host.pass(30), host.memory.state.name]).toEqual(['write 2,restart', 'idle']);
  });

  it('leaves the group when an operator resets it after its failure', () => {
    const host = hostWith({ isProxyBroken: true }).withProxy();
    host.pass(40, { wanted: 2 });
    Object.assign(host.proxy ?? {}, { state: 'inactive' });
    expect([host.pass(600, { wanted: 1 }), host.memory.state.name]).toEqual(['', 'idle']);
  });

  it('stays in the group if the exit of the main unit cancels its automatic restart', () => {
    const host = hostWith({ isProxyBroken: true }).withProxy();
    host.pass(40, { wanted: 2 });
    host.app.state = 'failed';
    Object.assign(host.proxy ?? {}, { state: 'inactive', wasStopped: true });
    host.isProxyBroken = false;
    host.pass(300);
    expect([host.loaded, host.proxy?.state, host.memory.state.name]).toEqual([2, 'running', 'idle']);
  });

  it('stays in the group if systemd has queued its stop, and runs that job after the main unit has exited', () => {
    const host = hostWith({ isProxyBroken: true }).withProxy();
    host.pass(40, { wanted: 2 });
    host.app.state = 'failed';
    Object.assign(host.proxy ?? {}, { isQueued: true });
    host.pass(2);
    Object.assign(host.proxy ?? {}, { state: 'inactive', wasStopped: true, isQueued: false });
    host.isProxyBroken = false;
    host.pass(300);
    expect([host.loaded, host.proxy?.state, host.memory.state.name]).toEqual([2, 'running', 'idle']);
  });

  it("stays in the group if systemd refuses its start after the agent's own reset", () => {
    const host = hostWith({ isProxyBroken: true }).withProxy();
    host.pass(40, { wanted: 2 });
    host.refuses = 'proxy';
    expect([host.pass(200), host.proxy?.state, host.memory.state.name]).toEqual(['start', 'inactive', 'failed']);
    Object.assign(host, { refuses: undefined, isProxyBroken: false });
    host.pass(300);
    expect([host.loaded, host.proxy?.state, host.memory.state.name]).toEqual([2, 'running', 'idle']);
  });

  it.each([
    [false, 'failed'],
    [true, 'idle'],
  ])('leaves the group by exiting with 0 after a retry only if it can be a task: %s', (areTasks, state) => {
    const host = hostWith({ areTasks, isProxyBroken: true }).withProxy();
    host.pass(55, { wanted: 2 });
    host.isProxyBroken = false;
    expect(host.pass(12)).toBe('start');
    Object.assign(host.proxy ?? {}, { state: 'inactive' });
    host.pass(100);
    expect(host.memory.state.name).toBe(state);
  });

  it('fails a retry if systemd has stopped it with its crashed unit, and refuses to start it again', () => {
    const host = hostWith().withProxy();
    host.pass(4, { wanted: 2, accepted: [2] });
    Object.assign(host.app, { state: 'failed' });
    Object.assign(host.proxy ?? {}, { state: 'inactive', wasStopped: true });
    host.refuses = 'proxy';
    host.pass(100);
    expect([host.app.state, host.cause]).toEqual(['running', expect.stringContaining('could not be started again')]);
  });

  it('is started after its unit has been repaired, if systemd had stopped it with that unit', () => {
    const host = hostWith().withProxy();
    host.pass(4, { wanted: 2, accepted: [2] });
    Object.assign(host.app, { state: 'failed' });
    Object.assign(host.proxy ?? {}, { state: 'inactive', wasStopped: true });
    host.pass(5);
    Object.assign(host.app, { state: 'running', run: 9, startedAtMs: host.nowMs });
    expect([host.pass(50), host.proxy?.state, host.memory.state.name]).toEqual(['start', 'running', 'idle']);
  });

  it.each([
    [true, 'idle'],
    [false, 'failed'],
  ])('may exit with 0 during the test only if it can be a task: %s', (areTasks, state) => {
    const host = hostWith({ areTasks }).withProxy();
    host.pass(5, { wanted: 2 });
    Object.assign(host.proxy ?? {}, { state: 'inactive' });
    host.pass(40);
    expect(host.memory.state.name).toBe(state);
  });

  it('joins the group if it starts during a drain', () => {
    const host = hostWith({ drain: RUNNING, isProxyBroken: true });
    host.pass(60, { wanted: 2 });
    host.withProxy().pass(60);
    host.drain = SUCCEEDED;
    host.pass(30);
    expect(host.cause).toContain('took down proxy.service');
  });

  it('joins the group if it starts while a front still waits for requests', () => {
    const host = hostWith({ isProxyBusy: true }).withProxy();
    Object.assign(host.proxy ?? {}, { state: 'inactive' });
    host.pass(5, { wanted: 2 });
    host.withProxy().pass(5);
    expect(host.memory.state).toMatchObject({
      name: 'holding',
      attempt: { baseline: { tied: { 'proxy.service': {} } } },
    });
  });

  it('is not started by a retry after an operator has stopped it', () => {
    const host = hostWith({ failsWith: 2 }).withProxy();
    host.pass(40, { wanted: 2 });
    Object.assign(host.proxy ?? {}, { state: 'inactive', wasStopped: true });
    host.pass(1);
    expect(host.memory.state).toMatchObject({ name: 'failed', baseline: { tied: {} } });
    expect(host.memory.state).not.toHaveProperty(['baseline', 'tied', 'proxy.service']);
  });
});

describe('a program that saves its configuration when it stops', () => {
  it('restarts twice in its first rotation, and is stopped before the write from then on', () => {
    const host = hostWith({ savesAtStop: true });
    expect([host.pass(60, { wanted: 2 }), host.loaded]).toEqual(['write 2,try-restart,write 2,stop,write 2,start', 2]);
    expect([host.pass(60, { wanted: 3 }), host.loaded]).toEqual(['stop,write 3,start', 3]);
    expect(host.memory.state.name).toBe('idle');
  });

  it('is not stopped before the front of a tied unit has finished its requests', () => {
    const host = hostWith({ savesAtStop: true }).withProxy();
    host.pass(60, { wanted: 2 });
    host.isProxyBusy = true;
    expect(host.pass(10, { wanted: 3 })).toBe('');
    host.isProxyBusy = false;
    expect(host.pass(20)).toBe('stop,write 3,start');
  });

  it.each(['app', 'proxy'] as const)('fails its restart until systemd starts the stopped %s', (refuses) => {
    const host = hostWith({ savesAtStop: true }).withProxy();
    host.pass(60, { wanted: 2 });
    host.refuses = refuses;
    host.pass(600, { wanted: 3 });
    expect(host.cause).toContain('could not be started again');
    host.refuses = undefined;
    host.pass(3_700);
    expect([host.loaded, host.app.state, host.proxy?.state, host.cause]).toEqual([3, 'running', 'running', undefined]);
  });

  it('is not confused with a tool that reverts the file after the new run is ready', () => {
    const host = hostWith();
    host.pass(6, { wanted: 2 });
    host.pass(60, { writes: 7 });
    expect(host.memory.traits).toEqual([]);
  });

  it('is not confused with a tool that reverts the file during a slow start', () => {
    const host = hostWith({ startMs: 20_000 });
    expect(host.pass(10, { wanted: 2 })).toBe('write 2,try-restart');
    host.onDisk = 1;
    expect([host.pass(20), host.memory.state.name, host.memory.traits]).toEqual(['write 2', 'verifying', []]);
    // The program may have read the reverted file, so another attempt follows the health test.
    expect([host.pass(60), host.memory.state.name]).toEqual(['try-restart', 'idle']);
  });

  it('finishes a slow start before its second restart', () => {
    const host = hostWith({ savesAtStop: true, startMs: 40_000 });
    expect([host.pass(40, { wanted: 2 }), host.memory.traits]).toEqual([
      'write 2,try-restart,write 2',
      ['savesAtStop'],
    ]);
    expect([host.pass(70), host.loaded, host.memory.state.name]).toEqual(['stop,write 2,start', 2, 'idle']);
  });

  it('fails its restart if that slow start fails', () => {
    const host = hostWith({ savesAtStop: true, startMs: 40_000 });
    host.pass(10, { wanted: 2 });
    host.app.state = 'failed';
    expect([host.pass(5), host.cause]).toEqual(['write 1,restart', 'with version 2, it exited with status 1']);
  });

  it('is rolled back in the same way', () => {
    const host = hostWith({ savesAtStop: true, failsWith: 3 });
    host.pass(60, { wanted: 2 });
    expect([host.pass(40, { wanted: 3 }), host.loaded, host.app.state]).toEqual([
      'stop,write 3,start,write 2,restart',
      2,
      'running',
    ]);
  });
});

describe('a program that replaces the new secret in its file with a hash', () => {
  const LOST = { isLost: true, isStuck: true };

  it('fails its restart, and does not restart again until the file is repaired', () => {
    const host = hostWith();
    expect(host.pass(3, { wanted: 2 })).toBe('write 2,try-restart');
    expect([host.pass(7_200, LOST), host.cause]).toEqual(['', expect.stringContaining('removed the secret')]);
    host.pass(5, { isLost: false, isStuck: false });
    expect(host.memory.state.name).toBe('idle');
  });

  it('is not blamed for a file that loses the secret after the restart has passed', () => {
    const host = hostWith();
    host.pass(60, { wanted: 2 });
    expect([host.pass(60, LOST), host.memory.state.name]).toEqual(['', 'idle']);
  });
});

describe('a drain command', () => {
  it('delays the write and the restart until it succeeds', () => {
    const host = hostWith({ drain: RUNNING });
    expect([host.pass(600, { wanted: 2 }), host.memory.state.name]).toEqual(['', 'draining']);
    host.drain = SUCCEEDED;
    expect(host.pass(20)).toBe('write 2,restart');
  });

  it('blocks the restart if it fails, unless it has stopped the program', () => {
    const host = hostWith({ drain: FAILED });
    expect([host.pass(600, { wanted: 2 }), host.cause]).toEqual([
      '',
      expect.stringContaining('drain command exited with status 4'),
    ]);
    const stopped = hostWith({ drain: RUNNING });
    stopped.pass(5, { wanted: 2 });
    Object.assign(stopped.app, { state: 'inactive', wasStopped: true });
    stopped.drain = FAILED;
    expect(stopped.pass(20)).toBe('write 2,start');
  });

  it('is followed by a restart after it fails and the rotation rolls back, because it may have paused the program', () => {
    const host = hostWith({ drain: FAILED });
    host.pass(30, { wanted: 2 });
    expect([host.pass(30, { wanted: 1 }), host.cause]).toEqual(['', expect.stringContaining('drain command')]);
    host.drain = SUCCEEDED;
    expect([host.pass(300), host.cause]).toEqual(['restart', undefined]);
  });

  it('is followed by a restart although the rotation is rolled back meanwhile', () => {
    const host = hostWith({ drain: RUNNING });
    host.pass(5, { wanted: 2 });
    host.drain = SUCCEEDED;
    expect(host.pass(20, { wanted: 1 })).toBe('restart');
  });

  it('runs for a program that someone starts while a retry waits for a front', () => {
    const host = hostWith({ drain: SUCCEEDED, failsWith: 2 }).withProxy();
    host.pass(5, { wanted: 2, accepted: [2] });
    Object.assign(host, { isProxyBusy: true, failsWith: undefined, drain: RUNNING });
    host.withProxy().pass(70);
    expect(host.memory.state.name).toBe('holding');
    Object.assign(host.app, { state: 'running', run: 9, startedAtMs: host.nowMs });
    host.isProxyBusy = false;
    expect([host.pass(3), host.memory.state.name]).toEqual(['', 'draining']);
  });

  it.each([RUNNING, FAILED])('delays a deadline by at most ten seconds: %j', (drain) => {
    const host = hostWith({ drain });
    host.pass(5, { wanted: 2 });
    expect(host.pass(URGENT_DRAIN_MS / 1_000 + 2, { isUrgent: true })).toBe('write 2,restart');
  });

  it('is awaited again once the daemon no longer uses the version whose deadline has passed', () => {
    const host = hostWith({ drain: SUCCEEDED, check: () => FAILED });
    expect(host.pass(20, { wanted: 2, accepted: [2], isUrgent: true })).toBe('write 2,restart');
    host.drain = RUNNING;
    expect([host.pass(300), host.memory.state.name]).toEqual(['', 'draining']);
  });
});

it('keeps verifying while the check runs, and rolls back if it fails', () => {
  const waiting = hostWith({ check: () => RUNNING });
  waiting.pass(60, { wanted: 2 });
  expect(waiting.memory.state.name).toBe('verifying');
  const host = hostWith({ check: (version) => (version === 2 ? FAILED : SUCCEEDED) });
  expect([host.pass(30, { wanted: 2 }), host.cause]).toEqual([
    'write 2,try-restart,write 1,restart',
    'with version 2, it failed its check (exited with status 4)',
  ]);
  expect([host.pass(30, { wanted: 3 }), host.cause]).toEqual(['write 3,restart', undefined]);
});

it('stays failed while a new run does not listen on its port', () => {
  const host = hostWith({ failsWith: 2 });
  host.pass(10, { wanted: 2, accepted: [2] });
  host.hangs = true;
  Object.assign(host.app, { state: 'running', run: 9, startedAtMs: host.nowMs });
  expect([host.pass(40), host.memory.state.name]).toEqual(['', 'failed']);
  host.hangs = false;
  expect([host.pass(2), host.memory.state.name]).toEqual(['', 'idle']);
});

it.each([
  [SUCCEEDED, '', 'idle'],
  [FAILED, 'restart', 'failed'],
])('takes a run that someone else has started for a repair only after its check: %j', (result, requests, state) => {
  const host = hostWith({ failsWith: 2, check: () => RUNNING });
  host.pass(10, { wanted: 2, accepted: [2] });
  host.failsWith = undefined;
  Object.assign(host.app, { state: 'running', run: 9, startedAtMs: host.nowMs });
  expect([host.pass(45), host.memory.state.name]).toEqual(['', 'failed']);
  host.check = () => result;
  expect([host.pass(5), host.memory.state.name]).toEqual([requests, state]);
});

it('stays failed after a failed check that has no rollback, until a new run passes', () => {
  const host = hostWith({ check: () => FAILED });
  host.pass(55, { wanted: 2, accepted: [2] });
  expect(host.cause).toContain('failed its check');
  host.check = () => SUCCEEDED;
  expect([host.pass(30), host.cause]).toEqual(['restart', undefined]);
});

it('restarts a run that someone else has started, although the limit on restarts for repairs is reached', () => {
  const host = hostWith();
  const repair = () => host.pass(60, { writes: (host.file.writes ?? 0) + 1 });
  expect([repair(), repair(), repair(), repair()]).toEqual(['try-restart', 'try-restart', 'try-restart', '']);
  Object.assign(host.app, { run: 9, startedAtMs: host.nowMs });
  expect(repair()).toBe('try-restart');
});

describe.each(['draining', 'stopping', 'writing', 'restarting', 'verifying'])(
  'an agent that is killed while %s',
  (killAt) => {
    const rotate = (failsWith?: number) => {
      const host = hostWith({ savesAtStop: true, drain: SUCCEEDED, failsWith }).withProxy();
      host.pass(60, { wanted: 2 });
      host.killAt = killAt;
      host.pass(50, { wanted: 3 });
      return [host.killAt, host.loaded, host.app.state, host.proxy?.state, host.memory.state.name];
    };

    it('finishes the restart of the whole group', () => {
      expect(rotate()).toEqual([undefined, 3, 'running', 'running', 'idle']);
    });

    it('still rolls the whole group back', () => {
      expect(rotate(3)).toEqual([undefined, 2, 'running', 'running', 'failed']);
    });
  },
);
