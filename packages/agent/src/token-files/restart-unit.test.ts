import { FakeClock } from '@rollcall/core/testing';
import { expect, it } from 'vitest';
import { explainFailedStart, restartUnit, runsDaemon, UNIT_STAYS_UP_MS } from './restart-unit.ts';
import { FakeProcesses } from './running-token-files.fixture.ts';

const up = { Type: 'simple', ActiveState: 'active', InvocationID: 'a1', ConditionResult: 'yes', Result: 'success' };
const exited = { ...up, ActiveState: 'failed', Result: 'exit-code', ExecMainCode: 1, ExecMainStatus: 3 };
const again = { ...up, InvocationID: 'b2', ExecMainCode: 0, ExecMainStatus: 0 };

const watchUnit = (ports: Parameters<typeof restartUnit>[0], unit: string, mayBeJob = false) =>
  restartUnit(ports, unit, { mayBeJob, perform: async () => undefined });
const CHECKED = { ConditionResult: 'no', ConditionTimestamp: 'Mon 2027-01-04 12:00:00 UTC' };

/** A systemd that shows `first` until the clock has moved, and then `later`. */
function systemd(first: object, later = first, journal: object = {}) {
  const clock = new FakeClock();
  const processes = new FakeProcesses();
  const startMs = clock.monotonic();
  processes.output = (command) => {
    const shown = clock.monotonic() - startMs < UNIT_STAYS_UP_MS ? first : later;
    const fields = command.includes('journalctl') ? command.includes('INVOCATION_ID=a1') && journal : shown;
    return Object.entries(fields)
      .map(([name, value]) => `${name}=${value}\n`)
      .join('');
  };
  return { clock, processes };
}

it.each([
  ['stays up', up, {}, undefined],
  ['reloads', { ...up, ActiveState: 'reloading' }, {}, undefined],
  ['exits', exited, {}, 'exited with status 3'],
  ['exits with 0', { ...exited, ActiveState: 'inactive', ExecMainStatus: 0 }, {}, 'exited with status 0'],
  ['is killed', { ...exited, ExecMainCode: 2, ExecMainStatus: 9 }, {}, 'was killed by signal 9'],
  ['is restarted by systemd', again, { EXIT_CODE: 'exited', EXIT_STATUS: 4 }, 'exited with status 4'],
  ['is restarted without a journal', again, {}, 'did not stay up'],
])('watches a service that %s', async (_what, later, journal, cause) => {
  const ports = systemd(up, later, journal);
  const watched = watchUnit(ports, 'web');
  await expect.poll(() => ports.clock.pending, { interval: 1 }).toBe(1);
  await ports.clock.advance(UNIT_STAYS_UP_MS);
  expect((await watched)?.cause).toBe(cause && `restart_unit: web ${cause}`);
});

it.each([
  ['a oneshot service', { ...up, Type: 'oneshot', ActiveState: 'inactive' }, undefined],
  ['a target', { ActiveState: 'active' }, undefined],
  ['a service whose condition is unmet', { ...up, ActiveState: 'inactive', ...CHECKED }, undefined],
  ['a service that has already exited', exited, 'restart_unit: web exited with status 3'],
])('does not wait for %s', async (_what, shown, cause) => {
  expect((await watchUnit(systemd(shown), 'web'))?.cause).toBe(cause);
});

const finished = { ...exited, ActiveState: 'inactive', Result: 'success', ExecMainStatus: 0 };
const unloaded = { ...finished, InvocationID: '', ConditionResult: 'no', ConditionTimestamp: '', ExecMainCode: 0 };
const cleaning = { ...finished, ActiveState: 'deactivating' };

it.each([
  ['finishes', up, finished, undefined],
  ['finishes, and is unloaded', up, unloaded, undefined],
  ['cleans up', cleaning, finished, undefined],
  ['fails', up, exited, 'exited with status 3'],
  ['is terminated', up, { ...finished, ExecMainCode: 2, ExecMainStatus: 15 }, 'was killed by signal 15'],
  ['has Restart=always', up, { ...finished, ActiveState: 'activating' }, 'exited with status 0'],
])('watches a job that %s', async (_what, first, later, cause) => {
  const ports = systemd(first, later);
  const watched = watchUnit(ports, 'web', true);
  await expect.poll(() => ports.clock.pending, { interval: 1 }).toBe(1);
  await ports.clock.advance(UNIT_STAYS_UP_MS);
  expect((await watched)?.cause).toBe(cause && `restart_unit: web ${cause}`);
});

it('does not mistake a daemon that exits immediately for a unit with an unmet condition', async () => {
  expect((await watchUnit(systemd(unloaded), 'web'))?.cause).toContain('did not stay up');
  expect(await watchUnit(systemd(unloaded), 'web', true)).toBeUndefined();
});

it.each([
  [up, true],
  [finished, false],
])('distinguishes a daemon that has just started from a job (%#)', async (later, isDaemon) => {
  const ActiveEnterTimestamp = new Date(new FakeClock().now()).toISOString().replace(/(.*)T(.{8}).*/, 'Mon $1 $2 UTC');
  const ports = systemd({ ...up, ActiveEnterTimestamp }, { ...later, ActiveEnterTimestamp });
  const found = runsDaemon(ports, 'web');
  await expect.poll(() => ports.clock.pending, { interval: 1 }).toBe(1);
  await ports.clock.advance(2 * UNIT_STAYS_UP_MS);
  expect([await found, await runsDaemon(ports, 'web')]).toEqual([isDaemon, isDaemon]);
});

it.each([
  ['web.timer', false],
  ['web.socket', true],
])('decides whether a long run that %s has triggered is a daemon: %s', async (TriggeredBy, isDaemon) => {
  expect(await runsDaemon(systemd({ ...up, TriggeredBy }), 'web')).toBe(isDaemon);
});

it('does not treat a missing answer from systemd as proof of health', async () => {
  const ports = systemd(up);
  ports.processes.outcome = () => ({ kind: 'exited', status: 1 });
  expect((await watchUnit(ports, 'web'))?.cause).toContain('cannot show the state');
});

it('explains a failed start only if the unit has failed', async () => {
  const cause = 'restart_unit: web did not start (exit-code), and exited with status 3';
  expect(await explainFailedStart(systemd(exited), 'web')).toMatchObject({ cause });
  expect(await explainFailedStart(systemd(up), 'web')).toBeUndefined();
});
