/**
 * The default runtime of the sandbox cloud example. It runs each sandbox as plain Linux processes with their own
 * directory. The host's daemon calls it, and `../runtime.ts` states the contract of each method.
 *
 * This is NOT a security boundary. The processes run as the daemon's user, and can read its key and other sandboxes.
 * Untrusted code needs a runtime with virtual machines or containers.
 *
 * A sandbox's directory contains `home` (its working directory), `log`, `pid` and `marker`. Every process of the
 * sandbox inherits the marker as an open file, which is how the runtime finds those processes, even after the daemon
 * restarts.
 */
import { type ChildProcess, type ChildProcessWithoutNullStreams, execFile, type IOType } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, realpathSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, rmdir, writeFile } from 'node:fs/promises';
import { constants } from 'node:os';
import { PassThrough, type Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Command, SandboxSpec } from '../../shared/host-api.ts';
import type { Execution, Runtime } from '../runtime.ts';
import { ignore, readBelow, writeBelow } from './files.ts';
import { readLog, WRITE_LOG } from './log.ts';
import { allProcesses, hasMarker, killAll, type Process, related, signal, spawnMarked, stopAll } from './processes.ts';
import { inTerminal, resizer } from './terminal.ts';

/**
 * The shell script that runs a sandbox's main command and logs its output. Without a command, it only waits. It kills
 * its process group when the command exits, or when the sandbox's directory is removed, so that no process is left
 * behind.
 */
const SUPERVISOR = `
  marker="\${HOME%/*}/marker"
  { while [ -e "$marker" ]; do sleep 1; done; kill -KILL 0; } &
  if [ $# = 0 ]; then wait; else (exec "$@") 2>&1 | (cd ../log && exec ${WRITE_LOG}); fi
  kill -KILL 0`;
/** A script prefix that moves the shell into the cgroup in its first argument, unless that argument is empty. */
const JOIN_CGROUP = '[ -z "$1" ] || echo $$ >"$1/cgroup.procs" || exit 126; shift';
const MAX_PROCESSES = 512;

const run = promisify(execFile);

/** A `Runtime` whose sandboxes are unisolated Linux processes. */
export class ProcessRuntime implements Runtime {
  readonly #directory: string;
  readonly #cgroup: string | undefined;
  /** The running commands that `exec` started, by process id. This finds them even if they close their marker file. */
  readonly #execs = new Map<number | undefined, { id: string; hasTerminal: boolean }>();

  /**
   * Stores sandboxes and snapshots under `directory`. `cgroup` is a cgroup v2 directory whose children have the memory
   * and pids controllers. Without it, sandboxes have no limits on memory or processes. Throws on systems other than
   * Linux.
   */
  constructor(directory: string, cgroup?: string) {
    if (process.platform !== 'linux') throw new Error('The process runtime needs Linux.');
    for (const name of ['sandboxes', 'snapshots']) mkdirSync(`${directory}/${name}`, { recursive: true, mode: 0o700 });
    this.#directory = realpathSync(directory);
    this.#cgroup = cgroup && realpathSync(cgroup);
  }

  /** Returns the ids of all sandboxes, including incomplete ones, and of all snapshots. */
  async list(): Promise<{ sandboxes: string[]; snapshots: string[] }> {
    const sandboxes = await readdir(`${this.#directory}/sandboxes`);
    return { sandboxes, snapshots: await readdir(`${this.#directory}/snapshots`) };
  }

  /**
   * Creates the sandbox's directory, either empty or from a snapshot, applies its limits, and starts its supervisor.
   */
  async create(id: string, { command, memoryMb, snapshot }: SandboxSpec): Promise<void> {
    await mkdir(this.#path(id, 'log'), { recursive: true });
    if (snapshot === undefined) await mkdir(this.#path(id, 'home'));
    else await copy(this.#snapshotPath(snapshot), this.#path(id, 'home'));
    if (this.#cgroup) {
      await mkdir(`${this.#cgroup}/${id}`);
      await writeFile(`${this.#cgroup}/${id}/memory.max`, `${memoryMb}M`, { flag: 'r+' });
      await writeFile(`${this.#cgroup}/${id}/pids.max`, `${MAX_PROCESSES}`, { flag: 'r+' });
    }
    const supervisor = await this.#spawn(id, SUPERVISOR, command, []);
    supervisor.unref();
    await writeFile(this.#path(id, 'pid'), `${supervisor.pid}`);
  }

  /** Kills the sandbox's processes, and removes its cgroup and its files. */
  async destroy(id: string): Promise<void> {
    await killAll(() => this.#processes(id));
    if (this.#cgroup) await removeCgroup(`${this.#cgroup}/${id}`);
    await remove(this.#path(id, ''));
  }

  /** Returns whether the sandbox's supervisor still exists. The marker rules out a process that has reused its pid. */
  async isAlive(id: string): Promise<boolean> {
    const pid = await readFile(this.#path(id, 'pid'), 'utf8').catch(ignore('ENOENT'));
    return hasMarker(Number(pid), this.#path(id, 'marker'));
  }

  /** Stops the sandbox's processes with SIGSTOP. */
  pause(id: string): Promise<void> {
    // A command with a terminal runs under `script`. Skip the direct child of `script`, because if that child were
    // stopped, `script` would stop itself again after the resume.
    return stopAll(() => this.#processes(id).filter(({ parent }) => !this.#execs.get(parent)?.hasTerminal));
  }

  /** Continues the sandbox's processes with SIGCONT, and removes any incomplete snapshot. */
  async resume(id: string): Promise<void> {
    // Children continue first. Otherwise a shell would see its job as suspended.
    signal(this.#processes(id).reverse(), 'SIGCONT');
    // A crash during a snapshot leaves the sandbox paused, with an incomplete copy.
    await remove(this.#path(id, 'partial')).catch(console.error);
  }

  /** Copies the sandbox's working directory, but not its processes. The snapshot appears only once it is complete. */
  async snapshot(id: string, snapshotId: string): Promise<void> {
    const partial = this.#path(id, `partial/${snapshotId}`);
    await remove(partial);
    await mkdir(partial, { recursive: true });
    try {
      await copy(this.#path(id, 'home'), partial);
      await rename(partial, this.#snapshotPath(snapshotId));
    } finally {
      await remove(partial);
    }
  }

  /** Deletes a snapshot. Does nothing if it is missing. */
  deleteSnapshot(snapshotId: string): Promise<void> {
    return remove(this.#snapshotPath(snapshotId));
  }

  /**
   * Starts a command in the sandbox's working directory. If a signal kills it, its exit code is 128 plus the signal.
   */
  async exec(id: string, { command, terminal }: Command): Promise<Execution> {
    const words = terminal ? inTerminal(command, terminal) : command;
    const pipes: IOType[] = ['pipe', 'pipe', 'pipe', terminal ? 'pipe' : 'ignore'];
    const child = (await this.#spawn(id, 'exec "$@"', words, pipes)) as ChildProcessWithoutNullStreams;
    this.#execs.set(child.pid, { id, hasTerminal: terminal !== undefined });
    child.once('exit', () => this.#execs.delete(child.pid));
    // Attach readers now, because when a child exits, Node discards any output that has no reader yet.
    const stdout = child.stdout.pipe(new PassThrough());
    const stderr = child.stderr.pipe(new PassThrough());
    return {
      stdin: child.stdin,
      stdout,
      stderr,
      exit: new Promise((resolve) => {
        child.once('exit', (code, name) => resolve({ code: code ?? 128 + constants.signals[name ?? 'SIGKILL'] }));
      }),
      resize: terminal ? resizer(child) : async () => {},
      kill: async () => {
        await killAll(() => related(this.#processes(id), ({ session }) => session === child.pid));
        for (const stream of [...child.stdio, stdout, stderr]) stream?.destroy();
      },
    };
  }

  readFile(id: string, path: readonly string[]): Promise<Readable> {
    return readBelow(this.#path(id, 'home'), path);
  }

  writeFile(id: string, path: readonly string[], content: AsyncIterable<Buffer>): Promise<void> {
    return writeBelow(this.#path(id, 'home'), path, content);
  }

  /**
   * Returns the main command's recent output. With `follow`, continues until the sandbox exits or the signal aborts.
   */
  logs(id: string, follow?: AbortSignal): AsyncIterable<Buffer> {
    return readLog(this.#path(id, 'log'), async () => follow?.aborted === false && this.isAlive(id));
  }

  /** Runs a shell script with `words` as its arguments, in the sandbox's cgroup and with its marker. */
  async #spawn(id: string, script: string, words: readonly string[], pipes: IOType[]): Promise<ChildProcess> {
    const cwd = this.#path(id, 'home');
    // An earlier command may have removed the directory.
    mkdirSync(cwd, { recursive: true });
    // Pass on only PATH, because the rest of the daemon's environment could contain secrets.
    const env = { PATH: process.env['PATH'], HOME: cwd, LANG: 'C.UTF-8', TERM: 'xterm-256color', SANDBOX_ID: id };
    const args = [`${JOIN_CGROUP}\n${script}`, 'sandbox', this.#cgroup ? `${this.#cgroup}/${id}` : '', ...words];
    const child = spawnMarked(this.#path(id, 'marker'), args, pipes, { cwd, env });
    await once(child, 'spawn');
    return child;
  }

  /** Returns all processes of the sandbox, including descendants and members of their sessions. Parents come first. */
  #processes(id: string): Process[] {
    const marker = this.#path(id, 'marker');
    return related(allProcesses(), ({ pid }) => this.#execs.get(pid)?.id === id || hasMarker(pid, marker));
  }

  #path(id: string, name: string): string {
    return `${this.#directory}/sandboxes/${id}/${name}`;
  }

  #snapshotPath(snapshotId: string): string {
    return `${this.#directory}/snapshots/${snapshotId}`;
  }
}

/**
 * Copies a directory with the system's `cp`, which unlike Node's preserves named pipes, hard links and sparse files.
 */
async function copy(from: string, to: string): Promise<void> {
  await run('cp', ['--archive', '--reflink=auto', '--no-target-directory', from, to]);
}

async function remove(path: string): Promise<void> {
  const attempt = () => rm(path, { recursive: true, force: true, maxRetries: 3 });
  // If the removal fails, make the tree writable and retry. Some programs, such as Go, create read-only directories.
  await attempt().catch(() => run('chmod', ['-R', 'u+rwX', path]).then(attempt, attempt));
}

/** Kills the cgroup's processes and removes it. Retries for about five seconds, because it is busy until they exit. */
async function removeCgroup(path: string): Promise<void> {
  await writeFile(`${path}/cgroup.kill`, '1', { flag: 'r+' }).catch(ignore('ENOENT'));
  for (let attempt = 1; existsSync(path); attempt += 1) {
    await sleep(20);
    await rmdir(path).catch(attempt < 250 ? ignore('EBUSY') : undefined);
  }
}
