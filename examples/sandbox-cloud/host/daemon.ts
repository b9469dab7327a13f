/**
 * Manages the sandboxes of one host in the sandbox cloud example. `Daemon` decides which operations are allowed, and a
 * `Runtime` carries them out. The host's HTTP routes and its reconciliation with the control plane call it.
 *
 * The host starts work only while it holds a lease, which is its right to run work, and which the Rollcall agent
 * renews. Each lease has a fencing number (`fence`) that only increases. A sandbox whose number is lower than the
 * current lease's is fenced: the control plane may have given it up, so it stays paused until `confirm` is called.
 *
 * A refused operation throws an `ApiError`. Most operations on an existing sandbox throw `not_found` if it is unknown,
 * and `fenced` if it is fenced. Operations that start work also throw `lease_lost` while the host has no lease.
 */
import { existsSync, statfsSync } from 'node:fs';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import type { Command, CreateSandbox, HostSandbox } from '../shared/host-api.ts';
import { ApiError } from '../shared/http.ts';
import { type HostState, type Lease, refusalOfCreate, refusalOfWork, throwIfRefused } from './admission.ts';
import type { Execution, Runtime } from './runtime.ts';

export interface DaemonOptions {
  readonly directory: string;
  readonly runtime: Runtime;
  readonly limits: { readonly slots: number; readonly memoryMb: number; readonly diskFloorMb: number };
  /**
   * Whether to pause running sandboxes while the host has no lease. By default, losing the lease only prevents new
   * work.
   */
  readonly pauseOnLeaseLoss?: boolean;
}

/** The state of a sandbox that is stored in `records/ID.json`, and so survives a restart of the daemon. */
interface SandboxRecord {
  readonly spec: CreateSandbox;
  readonly isPausedByUser: boolean;
}

interface Sandbox extends SandboxRecord {
  /** Whether the runtime was last told to pause the sandbox. It is `undefined` after a restart of the daemon. */
  isPaused?: boolean;
  /** The number of open streams. */
  streams: number;
}

/**
 * The maximum number of open execs, file transfers and log streams for one sandbox. Each stream has small buffers, so
 * this also limits memory.
 */
export const MAX_STREAMS = 32;

/** The sandboxes, capacity and lease of one host. It starts without a lease, until `setLease` provides one. */
export class Daemon {
  readonly runtime: Runtime;
  readonly #options: DaemonOptions;
  readonly #sandboxes = new Map<string, Sandbox>();
  readonly #queues = new Map<string, Promise<unknown>>();
  #lease: Lease = { held: false, fence: 0 };

  private constructor(options: DaemonOptions) {
    this.runtime = options.runtime;
    this.#options = options;
  }

  /**
   * Returns a daemon that takes over the sandboxes that a previous daemon left running. A sandbox without a record is
   * deleted, because a crash interrupted its creation or deletion. Throws if a record exists but cannot be read.
   */
  static async open(options: DaemonOptions): Promise<Daemon> {
    const daemon = new Daemon(options);
    await mkdir(`${options.directory}/records`, { recursive: true, mode: 0o700 });
    for (const id of (await options.runtime.list()).sandboxes) {
      const path = daemon.#recordPath(id);
      try {
        daemon.#sandboxes.set(id, { ...JSON.parse(await readFile(path, 'utf8')), streams: 0 });
      } catch (cause) {
        if (Object(cause).code === 'ENOENT') await daemon.delete(id).catch(console.error);
        else throw new Error(`Cannot read ${path}. Repair the file, or remove it to delete the sandbox.`, { cause });
      }
    }
    return daemon;
  }

  /**
   * Returns the lease, whether the host is draining, and its free capacity. Disk space below the floor is not counted.
   */
  state(): HostState {
    const { directory, limits } = this.#options;
    const { bavail, bsize } = statfsSync(directory);
    const usedMb = [...this.#sandboxes.values()].reduce((sum, { spec }) => sum + spec.memoryMb, 0);
    const free = {
      slots: Math.max(0, limits.slots - this.#sandboxes.size),
      memory_mb: Math.max(0, limits.memoryMb - usedMb),
      disk_mb: Math.max(0, Math.floor((bavail * bsize) / 2 ** 20) - limits.diskFloorMb),
    };
    return { lease: this.#lease, isDraining: existsSync(`${directory}/draining`), free };
  }

  /** Sets whether the host refuses new sandboxes. Existing sandboxes keep running. The setting survives a restart. */
  async setDraining(isDraining: boolean): Promise<void> {
    const path = `${this.#options.directory}/draining`;
    await (isDraining ? writeFile(path, '') : rm(path, { force: true }));
  }

  /**
   * Records the current lease, which applies to new requests immediately. The promise resolves when all sandboxes have
   * been paused or resumed to match. A failure to pause or resume one is logged, and not thrown.
   */
  async setLease(lease: Lease): Promise<void> {
    this.#lease = lease;
    await Promise.all(
      [...this.#sandboxes.keys()].map((id) => this.#serialize(id, () => this.#applyPause(id)).catch(console.error)),
    );
  }

  /** Returns whether the host has the sandbox, even if it is fenced or still being created. */
  has(id: string): boolean {
    return this.#sandboxes.has(id);
  }

  /**
   * Records that the control plane still assigns the sandbox to this host under the lease with the number `fence`. A
   * fenced sandbox then resumes, unless it is paused for another reason. Does nothing if the sandbox is unknown.
   */
  confirm(id: string, fence: number): Promise<void> {
    return this.#serialize(id, async () => {
      const sandbox = this.#sandboxes.get(id);
      if (sandbox === undefined || sandbox.spec.fence === fence) return;
      await this.#save(id, sandbox, { spec: { ...sandbox.spec, fence } });
      await this.#applyPause(id);
    });
  }

  /** Returns the sandbox's specification and its state: `running`, `paused` or `exited`. */
  async describe(id: string): Promise<HostSandbox> {
    const { spec, isPaused, isPausedByUser } = this.#get(id);
    if (!(await this.runtime.isAlive(id))) return { ...spec, id, state: 'exited' };
    return { ...spec, id, state: (isPaused ?? isPausedByUser) ? 'paused' : 'running' };
  }

  /**
   * Creates a sandbox and returns its description. If the id already exists, returns that sandbox, so that the control
   * plane can repeat a request whose response was lost.
   *
   * Throws `not_found` if the snapshot is missing, `lease_lost` or `fenced` unless the host holds the lease in
   * `spec.fence`, and `draining`, `slots`, `memory` or `disk_floor` if the host cannot take the sandbox. If creation
   * fails, or the lease is lost in the meantime, the sandbox is destroyed.
   */
  create(id: string, spec: CreateSandbox): Promise<HostSandbox> {
    return this.#serialize(id, async () => {
      if (this.#sandboxes.has(id)) return this.describe(id);
      if (spec.snapshot !== undefined && !(await this.#hasSnapshot(spec.snapshot)))
        throw new ApiError(404, 'not_found', 'The host does not have this snapshot.');
      // No await separates the check from the reservation, so two creates cannot both take the last slot.
      throwIfRefused(refusalOfCreate(this.state(), spec));
      this.#sandboxes.set(id, { spec, isPausedByUser: false, isPaused: false, streams: 0 });
      try {
        await this.runtime.create(id, spec);
        await this.#save(id, this.#get(id), {});
        this.#requireLease(id);
      } catch (error) {
        await this.#destroy(id);
        throw error;
      }
      return this.describe(id);
    });
  }

  /** Destroys a sandbox and its files. This succeeds without a lease, and also if the sandbox is fenced or unknown. */
  delete(id: string): Promise<void> {
    return this.#serialize(id, () => this.#destroy(id));
  }

  /** Pauses or resumes a sandbox at a user's request, and returns its description. Only resuming requires the lease. */
  setPaused(id: string, isPaused: boolean): Promise<HostSandbox> {
    return this.#serialize(id, async () => {
      if (!isPaused) this.#requireLease(id);
      await this.#save(id, this.#get(id), { isPausedByUser: isPaused });
      await this.#applyPause(id);
      return this.describe(id);
    });
  }

  /**
   * Saves the sandbox as the snapshot `snapshotId`, unless that snapshot exists. Requires the lease, and throws
   * `disk_floor` if the disk is almost full. The sandbox is paused during the copy. That pause is not stored in its
   * record, so the sandbox resumes after a crash of the daemon.
   */
  snapshot(id: string, snapshotId: string): Promise<void> {
    return this.#serialize(id, async () => {
      this.#requireWritable(id);
      if (await this.#hasSnapshot(snapshotId)) return;
      try {
        this.#get(id).isPaused = true;
        await this.runtime.pause(id);
        await this.runtime.snapshot(id, snapshotId);
      } finally {
        await this.#applyPause(id);
      }
    });
  }

  /**
   * Starts a command in a sandbox. Requires the lease, and throws `paused` or `exited` unless the sandbox is running.
   */
  exec(id: string, command: Command): Promise<Execution> {
    return this.#serialize(id, async () => {
      const { state } = await this.describe(id);
      this.#requireLease(id);
      if (state === 'paused') throw new ApiError(409, 'paused', 'The sandbox is paused. Resume it first.');
      if (state === 'exited') throw new ApiError(409, 'exited', "The sandbox's main process has ended. See its logs.");
      return this.runtime.exec(id, command);
    });
  }

  /** Writes a file in a sandbox. Requires the lease, and throws `disk_floor` if the disk is almost full. */
  async writeFile(id: string, path: readonly string[], content: AsyncIterable<Buffer>): Promise<void> {
    // Only the check is queued, so that it waits for a running snapshot. The upload itself runs outside the queue,
    // because a slow client would otherwise delay a pause.
    await this.#serialize(id, async () => this.#requireWritable(id));
    await this.runtime.writeFile(id, path, content);
  }

  /**
   * Counts one more open stream for the sandbox, and returns a function to call once when the stream closes. Throws
   * `too_many_streams` if `MAX_STREAMS` are already open.
   */
  reserveStream(id: string): () => void {
    const sandbox = this.#get(id);
    if (sandbox.streams >= MAX_STREAMS)
      throw new ApiError(429, 'too_many_streams', `The sandbox has ${MAX_STREAMS} open streams. Close one first.`);
    sandbox.streams += 1;
    return () => {
      sandbox.streams -= 1;
    };
  }

  /** Returns the sandbox. Throws `not_found` if it is unknown, and `fenced` if it is fenced. */
  #get(id: string): Sandbox {
    const sandbox = this.#sandboxes.get(id);
    if (sandbox === undefined) throw new ApiError(404, 'not_found', 'The host does not have this sandbox.');
    if (this.#isFenced(sandbox)) throwIfRefused('fenced');
    return sandbox;
  }

  /**
   * Returns whether the sandbox belongs to an earlier lease. A newer lease can mean that the control plane revoked the
   * earlier one to move this host's work elsewhere, so the sandbox is paused until the control plane confirms it.
   */
  #isFenced({ spec }: Sandbox): boolean {
    return spec.fence < this.#lease.fence;
  }

  #requireLease(id: string): void {
    throwIfRefused(refusalOfWork(this.#lease, this.#get(id).spec.fence));
  }

  #requireWritable(id: string): void {
    this.#requireLease(id);
    if (this.state().free.disk_mb === 0) throwIfRefused('disk_floor');
  }

  async #hasSnapshot(snapshotId: string): Promise<boolean> {
    return (await this.runtime.list()).snapshots.includes(snapshotId);
  }

  /**
   * Pauses the sandbox if its user paused it, if it is fenced, or if `pauseOnLeaseLoss` applies. Otherwise resumes it.
   */
  async #applyPause(id: string): Promise<void> {
    const sandbox = this.#sandboxes.get(id);
    if (sandbox === undefined) return;
    const lacksLease = !this.#lease.held && this.#options.pauseOnLeaseLoss === true;
    const mustPause = sandbox.isPausedByUser || lacksLease || this.#isFenced(sandbox);
    // After a restart, resume nothing until the lease is known, because the previous daemon may have fenced the
    // sandbox.
    if (!mustPause && sandbox.isPaused === undefined && !this.#lease.held) return;
    if (mustPause !== sandbox.isPaused) await (mustPause ? this.runtime.pause(id) : this.runtime.resume(id));
    sandbox.isPaused = mustPause;
  }

  async #destroy(id: string): Promise<void> {
    await rm(this.#recordPath(id), { force: true });
    await this.runtime.destroy(id);
    this.#sandboxes.delete(id);
  }

  /** Atomically writes the changed record to disk, and only then applies the change in memory. */
  async #save(id: string, sandbox: Sandbox, change: Partial<SandboxRecord>): Promise<void> {
    const { spec, isPausedByUser } = { ...sandbox, ...change };
    const path = this.#recordPath(id);
    await writeFile(`${path}.new`, JSON.stringify({ spec, isPausedByUser }), { flush: true });
    await rename(`${path}.new`, path);
    Object.assign(sandbox, change);
  }

  #recordPath(id: string): string {
    return `${this.#options.directory}/records/${id}.json`;
  }

  /** Runs `change` after all earlier changes to the same sandbox have succeeded or failed, and returns its result. */
  #serialize<T>(id: string, change: () => Promise<T>): Promise<T> {
    const result: Promise<T> = (this.#queues.get(id) ?? Promise.resolve()).then(change, change).finally(() => {
      if (this.#queues.get(id) === result) this.#queues.delete(id);
    });
    this.#queues.set(id, result);
    return result;
  }
}
