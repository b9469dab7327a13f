import { RollcallError } from '@rollcall/core/errors';
import { expect, it } from 'vitest';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { MoveGuard } from './guard-move.ts';
import { switchUnit } from './switch-unit.ts';

const passes = async (): Promise<void> => undefined;

/** Resolves to the error code, and to the time of each restart of a unit that always comes back. */
async function change(guard: Partial<MoveGuard>): Promise<[string | undefined, number[]]> {
  let nowMs = 0;
  const restarts: number[] = [];
  const systemd = {
    uptimeMs: () => nowMs,
    show: async () => ({ InvocationID: `i${restarts.length}`, ActiveState: 'active', SubState: 'running' }),
    readActivity: async () => ({ addresses: [], hasProcesses: true }),
    request: async () => void restarts.push(nowMs),
  };
  const io = {
    machine: { systemctl: passes, loadSystemd: async () => systemd, listenersAt: async () => ['::'] },
    clock: { now: () => nowMs, monotonic: () => nowMs, sleep: async (ms: number) => (nowMs += ms) },
    configFiles: { read: passes, put: passes, remove: passes, removeIfEmpty: passes },
  };
  const code = await switchUnit({ io, progress: passes } as unknown as Context, {
    setup: { dropIns: [] } as unknown as AgentSetup,
    unit: 'app.service',
    from: undefined,
    to: undefined,
    ports: [80],
    restarts: true,
    startTimeoutMs: 30_000,
    guard: { checkStrangers: passes, checkSockets: passes, ...guard },
  }).then(
    () => undefined,
    (error: unknown) => (error as RollcallError).code,
  );
  return [code, restarts];
}

it.each([
  ['checkStrangers', 'unit_strangers_admitted', 200],
  ['checkSockets', 'unit_socket_lost', 11_000],
] as const)('undoes a change if %s throws %s, after %i ms', async (check, code, afterMs) => {
  expect(await change({ [check]: () => Promise.reject(new RollcallError(code)) })).toEqual([code, [0, afterMs]]);
});

it('keeps a change that the guard accepts', async () => {
  expect(await change({})).toEqual([undefined, [0]]);
});
