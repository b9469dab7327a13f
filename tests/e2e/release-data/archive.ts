/** What `record.ts` and the tests both know about an archive. All keys in the archives were made for them. */

import { join } from 'node:path';
import { releases } from '../harness/previous-release.ts';
import { whileBlocked } from '../harness/wait-until.ts';

/** `facts.json`: what the release itself said about its data, before it stopped. */
export interface Facts {
  readonly stoppedAtMs: number;
  readonly schema: number;
  readonly hosts: readonly { id: string; status: string; pending: boolean; fingerprint: string | null }[];
  readonly rotations: readonly { id: string; secret: string; from: number; to: number }[];
  readonly audit: readonly { seq: number; at: string; action: string; target: string; details: unknown }[];
  readonly operatorToken: string;
  /** Of the host `printer`, which has no agent. */
  readonly hostToken: string;
}

/** Stand for the directory and for `UID:GID` in an agent's record of its token files. */
export const placeholders = { dir: '@DIR@', owner: '@OWNER@' } as const;
export const owner: string = `${process.getuid?.()}:${process.getgid?.()}`;
export const agentHosts: readonly string[] = ['a', 'b'];

export function archiveOf(commit: string): string {
  return join(import.meta.dirname, `${commit.slice(0, 8)}.tar.gz`);
}

export function isFirstRelease(commit: string): boolean {
  return releases[0]?.commit.startsWith(commit) === true;
}

export function recordOf(commit: string, stateDir: string): string {
  return join(stateDir, isFirstRelease(commit) ? 'sinks.json' : 'tokenFiles.json');
}

/** For processes whose clock is off by the milliseconds in `file`. */
export function shiftedClock(file: string): Record<string, string> {
  return {
    CLOCK_SHIFT: file,
    NODE_OPTIONS: `--import ${new URL('../harness/shifted-clock.mjs', import.meta.url).href}`,
  };
}

/** In the words of the release. */
export function agentConfig(commit: string, dir: string, host: string): string {
  const [tokenFiles, joinKey] = isFirstRelease(commit) ? ['sinks', 'enrol'] : ['token_files', 'join'];
  return `state: ${dir}/state-${host}
${joinKey}: ${dir}/${host}.token
${tokenFiles}:
  - name: api
    secret: api
    path: ${dir}/tokens/${host}
`;
}

/** For a wait that tries to advance a rotation. The hub may also end a phase by itself. */
export const whileAdvancing = {
  withinMs: 120_000,
  everyMs: 200,
  ...whileBlocked,
} as const;
