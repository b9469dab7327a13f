/**
 * Implements `Io`, the interface through which every CLI command reaches the terminal, files, the clock and the hub,
 * for a real Node process. `main.ts` creates it at startup. Modules that only some commands need are imported on first
 * use.
 */

import { createReadStream, fstatSync } from 'node:fs';
import { open, rm, stat, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { dirname } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { readAtMost } from '@rollcall/core/text';
import { version } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { effectiveAccess } from '@rollcall/protocol/adapters/file-info';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import type { Io, LocalFiles, OutputStream, Parts } from '../ports.ts';
import { nodeConfigFiles } from './config-files.ts';
import { nodeMachine } from './node-machine.ts';

/** The file operations of commands. `create` fails if the file exists, and creates it with mode 0600. */
export const nodeFiles: LocalFiles = {
  async create(path) {
    const file = await open(path, 'wx', 0o600);
    return {
      write: async (text) => {
        await writeFile(file, text);
        await file.sync();
        await file.close();
        // Sync the directory, so that the new entry also survives a power loss. Errors are ignored, because not every
        // directory can be opened or synced.
        await open(dirname(path))
          .then(async (directory) => {
            await directory.sync().catch(() => undefined);
            await directory.close();
          })
          .catch(() => undefined);
      },
      remove: async () => {
        await file.close();
        await rm(path, { force: true });
      },
    };
  },
  async read(path, maxBytes) {
    const file = await open(path, 'r');
    try {
      // Read as a stream so that pipes such as `<(…)` work too.
      return await readAtMost(file.createReadStream({ autoClose: false }), maxBytes);
    } finally {
      await file.close();
    }
  },
  stream: (path) => createReadStream(path, { highWaterMark: 262_144 }),
  async stat(path) {
    const found = await stat(path);
    const kind = found.isFile() ? 'file' : found.isDirectory() ? 'directory' : found.isSocket() ? 'socket' : 'other';
    return { kind, mode: (found.mode & 0o7000) | effectiveAccess(found).mode, uid: found.uid, size: found.size };
  },
  search: async (...args) => (await import('./search-directory.ts')).searchDirectory(...args),
  searchHistory: async (...args) => (await import('./search-history.ts')).searchHistory(...args),
};

/** Returns the `Io` that uses the streams and environment of `process`. */
export function createNodeIo(process: NodeJS.Process, parts: Parts): Io {
  return {
    stdout: outputStream(process.stdout),
    stderr: outputStream(process.stderr),
    isOutputCombined: isSameFile(1, 2),
    stdin: {
      get isTerminal() {
        return process.stdin.isTTY === true;
      },
      read: (maxBytes) => readAtMost(process.stdin, maxBytes),
      ask: (question, options) => askOnTerminal(process, question, options?.isHidden),
    },
    env: process.env,
    user: userName(),
    version,
    // Excludes suspended time, so that `rotation watch` does not time out while a laptop sleeps.
    clock: { ...createSystemClock(), monotonic: () => performance.now() },
    files: nodeFiles,
    configFiles: nodeConfigFiles,
    machine: nodeMachine,
    random: systemRandom,
    send: async (request) => (await import('./send-to-hub.ts')).sendToHub(request),
    parts,
  };
}

/** Returns whether two descriptors refer to the same file, pipe or terminal, or `false` if that is unknown. */
function isSameFile(oneFd: number, otherFd: number): boolean {
  try {
    const one = fstatSync(oneFd, { bigint: true });
    const other = fstatSync(otherFd, { bigint: true });
    // Some systems report the inode 0 for every pipe.
    return one.ino !== 0n && one.ino === other.ino && one.dev === other.dev;
  } catch {
    return false;
  }
}

function outputStream(stream: NodeJS.WriteStream): OutputStream {
  return {
    write: (text) => {
      stream.write(text);
    },
    isTerminal: stream.isTTY === true,
    get columns() {
      return stream.isTTY === true ? stream.columns || undefined : undefined; // 0 if the size is unknown
    },
    get rows() {
      return stream.isTTY === true ? stream.rows || undefined : undefined;
    },
  };
}

/**
 * Writes the question to standard error, and returns the line that the user enters. With `isHidden`, the input is not
 * echoed. Throws `not_confirmed` if the user presses Ctrl-C or Ctrl-D.
 */
async function askOnTerminal(process: NodeJS.Process, question: string, isHidden = false): Promise<string> {
  const { createInterface } = await import('node:readline/promises');
  // For hidden input, readline has no output stream: it turns off the terminal's echo, and echoes nothing itself.
  const terminal = createInterface({
    input: process.stdin,
    ...(isHidden ? { terminal: true } : { output: process.stderr }),
  });
  if (isHidden) process.stderr.write(question);
  // Ctrl-D and Ctrl-C cancel the command. Neither prints a newline after the prompt, so one is written below.
  const ended = new Promise<undefined>((resolve) => {
    terminal.once('close', () => resolve(undefined));
  });
  try {
    const answer = await Promise.race([terminal.question(question).catch(() => undefined), ended]);
    if (answer === undefined || isHidden) process.stderr.write('\n');
    if (answer === undefined)
      throw new RollcallError('not_confirmed', { hint: 'The command stopped at this question.' });
    return answer;
  } finally {
    terminal.close();
  }
}

function userName(): string {
  try {
    return userInfo().username;
  } catch {
    // The uid has no entry in passwd(5), as in many containers.
    return `uid:${process.getuid?.() ?? 'unknown'}`;
  }
}
