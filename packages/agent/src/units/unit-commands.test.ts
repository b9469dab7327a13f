import { setImmediate as settle } from 'node:timers/promises';
import type { RestartState } from '@rollcall/restarts/internal/engine';
import type { UnitFile } from '@rollcall/restarts/internal/units';
import { describe, expect, it } from 'vitest';
import type { RunOutcome } from '../token-files/ports.ts';
import { UnitCommands } from './unit-commands.ts';

const config = { unit: 'app.service', drain: 'finish-jobs', drainTimeoutMs: 1_000 };
const file = { name: 'app', secret: 'api', holding: 2, isUrgent: false } as UnitFile;
const verifying = { name: 'verifying', from: 'old', to: 'new', askedAtMs: 0, attempt: {} };
const ready = { ...verifying, readyAtMs: 1 };

function setUp(checkResults: string[] = []) {
  const drains: { signal: AbortSignal; command: string; end: (outcome: RunOutcome) => void }[] = [];
  const checked: unknown[] = [];
  const pauses: number[] = [];
  const check = {
    secret: 'api',
    async run(version: unknown) {
      checked.push(version);
      return checkResults.shift();
    },
  };
  const commands = new UnitCommands({
    clock: { sleep: async (ms) => void pauses.push(ms) },
    systemd: { runDrain: (_unit, command, options) => new Promise((end) => drains.push({ command, ...options, end })) },
    checksOf: () => [check],
  });
  const follow = (state: object, files = [file], run?: string) =>
    commands.follow(state as RestartState<unknown>, config, files, run);
  return { drains, checked, pauses, follow };
}

describe('the drain command', () => {
  it.each([
    [{ kind: 'exited', status: 0 }, { is: 'succeeded' }],
    [
      { kind: 'exited', status: 3 },
      { is: 'failed', cause: 'exited with status 3' },
    ],
    [{ kind: 'timed_out' }, { is: 'failed', cause: 'timed out' }],
  ])('runs once, and reports %o', async (outcome, result) => {
    const { drains, follow } = setUp();
    const drain = () => follow({ name: 'draining' }).drain;
    expect([drain(), drain()]).toEqual([{ is: 'running' }, { is: 'running' }]);
    expect(drains).toMatchObject([{ command: 'finish-jobs', timeoutMs: 1_000 }]);
    drains[0]?.end(outcome as RunOutcome);
    await settle();
    expect(drain()).toEqual(result);
  });

  it('is aborted when the engine leaves the state, and runs again for the next restart', () => {
    const { drains, follow } = setUp();
    for (const name of ['draining', 'holding', 'draining']) follow({ name });
    expect(drains.map(({ signal }) => signal.aborted)).toEqual([true, false]);
  });
});

describe('the check', () => {
  it('runs with the version of the file once the new run is ready', async () => {
    const { checked, follow } = setUp();
    expect([follow(verifying).check, checked]).toEqual([{ is: 'running' }, []]);
    follow(ready);
    await settle();
    expect([follow(ready).check, checked]).toEqual([{ is: 'succeeded' }, [2]]);
  });

  it.each([
    [3, { is: 'succeeded' }],
    [4, { is: 'failed', cause: 'exited with status 1' }],
  ])('runs four times at most, so %i failures result in %o', async (failures, result) => {
    const { checked, pauses, follow } = setUp(Array.from({ length: failures }, () => 'exited with status 1'));
    follow(ready);
    await settle();
    expect([follow(ready).check, checked.length, pauses]).toEqual([result, 4, [5_000, 25_000, 60_000]]);
  });

  it('runs once for a run that someone has started after a failure', async () => {
    const { checked, follow } = setUp();
    const check = (run?: string) => follow({ name: 'failed', failure: { run: 'broken' } }, [file], run).check;
    expect([check(), check('broken'), check('new')]).toEqual([undefined, undefined, { is: 'running' }]);
    await settle();
    expect([check('new'), checked]).toEqual([{ is: 'succeeded' }, [2]]);
  });

  it('runs for the same run if a tied unit has failed, which may have aborted the first check', async () => {
    const { follow } = setUp(Array.from({ length: 4 }, () => 'exited with status 1'));
    const check = () => follow({ name: 'failed', failure: { run: 'new', tiedUnit: 'a.service' } }, [file], 'new').check;
    expect(check()).toEqual({ is: 'running' });
    await settle();
    expect(check()).toEqual({ is: 'failed', cause: 'exited with status 1' });
  });

  it('runs after a deadline only with the wanted version', async () => {
    const { checked, follow } = setUp();
    expect(follow(ready, [{ ...file, wanted: 3, isUrgent: true }]).check).toBeUndefined();
    follow(ready, [{ ...file, wanted: 2, isUrgent: true }]);
    await settle();
    expect(checked).toEqual([2]);
  });
});
