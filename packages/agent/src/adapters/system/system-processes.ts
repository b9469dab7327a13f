/** Implements the `Processes` port with proc(5) and signals. */

import { readFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { runCommand } from '@rollcall/platforms/internal/run-command';
import { findUnsafePath } from '@rollcall/protocol/adapters/safe-paths';
import { causeOf } from '../../state/files-on-disk.ts';
import type { Processes, RunOptions, RunOutcome } from '../../token-files/ports.ts';

export const systemProcesses: Processes = {
  self: { pid: process.pid, uid: process.getuid?.() ?? 0 },
  inspect: async (pid) => {
    const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '');
    const uid = /^Uid:\t(\d+)/m.exec(status)?.[1];
    const group = /^Tgid:\t(\d+)/m.exec(status)?.[1];
    const state = /^State:\t(\S)/m.exec(status)?.[1];
    const isAlive = uid !== undefined && Number(group) === pid && state !== 'Z' && state !== 'X';
    return isAlive ? { uid: Number(uid) } : undefined;
  },
  signal: (pid, signal) => {
    process.kill(pid, `SIG${signal}`);
  },
  run: runSafeCommand,
  ask: async (path, text, { timeoutMs, signal }) => {
    const socket = connect(path);
    const end = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)]);
    const destroy = () => socket.destroy(Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' }));
    end.addEventListener('abort', destroy, { once: true });
    try {
      socket.write(text);
      return Buffer.concat(await socket.toArray()).toString();
    } finally {
      end.removeEventListener('abort', destroy);
    }
  },
};

/** Refuses a program that another user can replace, because that user could run code as the agent. */
export async function runSafeCommand(command: readonly string[], options: RunOptions): Promise<RunOutcome> {
  const cause = await findUnsafeProgram(command[0] ?? '');
  return cause === undefined ? runCommand(command, options) : { kind: 'not_started', cause };
}

export function findUnsafeProgram(path: string): Promise<string | undefined> {
  return findUnsafePath(path).then(
    (unsafe) => unsafe && `other users can change the program; run: ${unsafe.fix}`,
    causeOf,
  );
}
