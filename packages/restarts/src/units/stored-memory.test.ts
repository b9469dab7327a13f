/** The records below have the form in which release 0.6.0 stored a unit. */
import { expect, it } from 'vitest';
import { hostWith } from './host.fixture.ts';
import { resumeUnit, type StoredMemory } from './stored-memory.ts';

const seen = { file: { holding: 2, writes: 1 } };
const before = { activity: { addresses: [':80'], hasProcesses: true }, holdings: { file: 1 } };
const restart = { from: 'run-1', before, isWayBack: false, askedAtMs: 5 };
const failure = {
  ...{ cause: 'with version 2, it did not stay up', before, target: '[["file",2,[1,2,3]]]', count: 1, retryAtMs: 9 },
  ...{ isReturning: false, isDown: true },
};

/** Continues the record on a host whose file contains version 2, and whose second run is in this state. */
function continueWith(stored: StoredMemory, state: 'running' | 'failed'): [string, string, number] {
  const host = hostWith({ failsWith: state === 'failed' ? 2 : undefined });
  Object.assign(host, { onDisk: 2, loaded: 2, memory: resumeUnit(stored, true, host.nowMs) });
  Object.assign(host.app, { state, run: 2, startedAtMs: host.nowMs });
  return [host.pass(40, { holding: 2, wanted: 2, writes: 1 }), host.memory.state.name, host.loaded];
}

it.each([restart, { ...restart, to: 'run-2', readyAtMs: 7 }])('verifies or rolls back a restart: %j', (released) => {
  expect(continueWith({ seen, restart: released }, 'running')).toEqual(['', 'idle', 2]);
  expect(continueWith({ seen, restart: released }, 'failed')).toEqual(['write 1,restart', 'failed', 1]);
});

it('continues a rollback, and keeps the pause after a failure', () => {
  expect(continueWith({ seen, failure: { ...failure, isReturning: true } }, 'failed')).toEqual([
    'write 1,restart',
    'failed',
    1,
  ]);
  expect(continueWith({ seen, failure }, 'failed')).toEqual(['', 'failed', 2]);
});

it('keeps what the agent has learned, and which step was in progress', () => {
  const reload = { ...restart, reloads: seen, isWayBack: true };
  const stored = {
    seen,
    restart: reload,
    failure: { ...failure, isOfReload: true },
    ignoresReload: true,
    hasDaemon: true,
  };
  expect(resumeUnit(stored, true, 100)).toMatchObject({
    traits: ['hasDaemon', 'ignoresReload'],
    state: { name: 'rollingBack', step: { name: 'reloading', written: seen }, attempt: { failure: { of: 'reload' } } },
  });
  const { state, traits } = resumeUnit(
    { seen, failure: { ...failure, closesPort: true }, needsClosedPort: true },
    true,
    100,
  );
  expect([state, traits]).toMatchObject([{ failure: { of: 'heldPort' } }, ['needsClosedPort']]);
});
