/** Runs token files for tests in a temporary directory, with a fake clock. */
import { channel } from 'node:diagnostics_channel';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { utf8 } from '@rollcall/core/bytes';
import type { LogFields } from '@rollcall/core/ports';
import type { Assignment } from '@rollcall/core/seal';
import { FakeClock } from '@rollcall/core/testing';
import type { TokenFileConfig } from '@rollcall/protocol';
import { expect } from 'vitest';
import { systemAccounts } from '../adapters/system/system-accounts.ts';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { hubRoot, seededRandom } from '../fleet.fixture.ts';
import type { PausedAs } from '../pauses/pause-markers.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Processes, RunOptions, RunOutcome, TokenFileStorage } from './ports.ts';
import { createTokenFiles, type HeldAssignments, type TokenFiles } from './run-token-files.ts';

export interface Place {
  /** Parent directory of the token files. */
  readonly directory: string;
  readonly state: string;
  /** Path of the token file `web`. */
  readonly path: string;
  readonly clear: () => void;
}

export function makePlace(): Place {
  const root = mkdtempSync(join(tmpdir(), 'rollcall-token-files-'));
  const directory = join(root, 'etc');
  const state = join(root, 'state');
  mkdirSync(directory, { mode: 0o755 });
  mkdirSync(state, { mode: 0o700 });
  return { directory, state, path: join(directory, 'web'), clear: () => rmSync(root, { recursive: true }) };
}

export interface Running {
  readonly tokenFiles: TokenFiles;
  readonly clock: FakeClock;
  readonly log: readonly { readonly message: string; readonly fields: LogFields | undefined }[];
  /** Resolves when the named token file matches the given state. */
  readonly until: (name: string, status: Partial<TokenFileState>) => Promise<void>;
  /** Advances the clock to the next periodic check. */
  readonly nextMinute: () => Promise<void>;
  readonly stop: () => Promise<void>;
}

const starts = { count: 0 };

export function runTokenFiles(
  place: Place,
  configured: readonly TokenFileConfig[],
  held: readonly Assignment[],
  ports: {
    readonly files?: TokenFileStorage;
    readonly processes?: Processes;
    readonly hubRoot?: Uint8Array;
    readonly pausedAs?: PausedAs;
  } = {},
): Running {
  const clock = new FakeClock();
  const log: { message: string; fields: LogFields | undefined }[] = [];
  const note = (message: string, fields?: LogFields) => {
    log.push({ message, fields });
    channel('rollcall:log').publish(JSON.stringify({ level: 'any', message, fields }));
  };
  starts.count += 1;
  const tokenFiles = createTokenFiles(
    {
      clock,
      random: seededRandom(`token files ${starts.count}`),
      log: { debug: note, info: note, warn: note, error: note },
      files: ports.files ?? systemTokenFileStorage,
      accounts: systemAccounts,
      processes: ports.processes ?? new FakeProcesses(),
      directory: place.state,
      host: 'agent-7',
      ...(ports.pausedAs && { pausedAs: ports.pausedAs }),
      hubRoot: ports.hubRoot ?? hubRoot.public,
    },
    configured,
    holding(...held),
  );
  const stopping = new AbortController();
  const stopped = tokenFiles.run(stopping.signal);
  return {
    tokenFiles,
    clock,
    log,
    until: (name, status) =>
      expect
        .poll(() => tokenFiles.states().find((one) => one.name === name), { timeout: 10_000, interval: 10 })
        .toMatchObject(status),
    nextMinute: async () => {
      // Wait until the loop sleeps, or advancing the clock would not wake it.
      await expect.poll(() => clock.pending, { timeout: 10_000, interval: 5 }).toBeGreaterThan(0);
      await clock.advance(60_000);
      await expect.poll(() => clock.pending, { timeout: 10_000, interval: 5 }).toBeGreaterThan(0);
    },
    stop: async () => {
      stopping.abort();
      await stopped;
    },
  };
}

export function holding(...held: readonly Assignment[]): HeldAssignments {
  return new Map(held.map((assignment) => [assignment.secret, assignment]));
}

/** Records commands, and lets the test decide when and how they end. */
export class FakeProcesses implements Processes {
  readonly self = { pid: process.pid, uid: process.getuid?.() ?? 0 };
  readonly ran: string[] = [];
  /** The token file that each command in `ran` was told of. */
  readonly ranFor: (string | undefined)[] = [];
  outcome: (count: number) => RunOutcome | Promise<RunOutcome> = () => ({ kind: 'exited', status: 0 });
  output: (command: string) => string = () => '';

  async inspect(): Promise<undefined> {
    return undefined;
  }

  signal(): void {
    throw new Error('unexpected signal');
  }

  async ask(): Promise<string> {
    throw new Error('unexpected socket request');
  }

  async run(command: readonly string[], options: RunOptions): Promise<RunOutcome> {
    this.ran.push(command.join(' '));
    this.ranFor.push(options.environment['ROLLCALL_TOKEN_FILE_NAME']);
    options.onOutput?.(utf8(this.output(command.join(' '))));
    return this.outcome(this.ran.length);
  }
}

/** The files at the path, or `undefined` if the path does not exist. */
export function contentAt(path: string): Readonly<Record<string, string>> | undefined {
  if (!existsSync(path)) return undefined;
  return Object.fromEntries(readdirSync(path).map((name) => [name, readFileSync(join(path, name), 'utf8')]));
}
