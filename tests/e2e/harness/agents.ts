/** Runs agents as real processes with separate state directories. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { AgentStatusAnswer } from '@rollcall/protocol';
import { type Child, startChild } from './child.ts';
import { exchange } from './exchange.ts';
import { checkLogFiles } from './log-files.ts';
import type { Recorder } from './recorder.ts';

export interface Agents {
  readonly dir: string;
  readonly stateOf: (id: string) => string;
  /** Writes a file with mode 0600 and returns its path. */
  readonly write: (name: string, content: string | Uint8Array) => string;
  readonly start: (id: string, ...flags: readonly string[]) => Child;
  readonly status: (id: string) => Promise<AgentStatusAnswer>;
  /** The last log lines of every agent. */
  readonly story: () => string;
  readonly close: () => Promise<void>;
}

export function createAgents(recorder: Recorder, env: Readonly<Record<string, string>> = {}): Agents {
  const dir = mkdtempSync(join(tmpdir(), 'rc-'));
  mkdirSync(join(dir, 'searched'));
  const children: Child[] = [];
  const stateOf = (id: string) => join(dir, `state-${id}`);
  return {
    dir,
    stateOf,
    write: (name, content) => {
      const path = join(dir, name);
      writeFileSync(path, content, { mode: 0o600 });
      return path;
    },
    start: (id, ...flags) => {
      const args = ['agent', 'start', '--state', stateOf(id), '--log-level', 'debug', ...flags];
      const child = startChild({
        name: id,
        args,
        recorder,
        env: { HOME: dir, ROLLCALL_SCAN_PATHS: join(dir, 'searched'), ...env },
      });
      children.push(child);
      return child;
    },
    status: async (id) => {
      const socket = join(stateOf(id), 'agent.sock');
      return (await exchange({ socket }, { method: 'GET', path: '/v1/status' }, recorder)).json<AgentStatusAnswer>();
    },
    story: () => children.map((child) => logTail(child)).join('\n'),
    close: async () => {
      await Promise.all(children.map((child) => child.kill('SIGKILL')));
      checkLogFiles(dir);
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

export function logTail(child: Child): string {
  return `--- ${child.name}\n${child.stderr().split('\n').slice(-15).join('\n')}`;
}
