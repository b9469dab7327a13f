/** Additional ports for token files: symlinks, file ownership, and other processes. */

import type { Files } from '@rollcall/core/ports';
import type { RunOptions, RunOutcome } from '@rollcall/platforms/internal/run-command';
import type { TokenMount } from './mounts.ts';

/** The type and permissions of a directory entry. */
export type Found =
  | { readonly kind: 'absent' }
  | { readonly kind: 'link'; readonly target: string; readonly uid: number }
  | ({ readonly kind: 'file' | 'directory' | 'other' } & Permissions);

export interface Permissions {
  /** Includes the special bits, such as the sticky bit (0o1000). */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
}

/** Errors carry the system's `code`, as in `Files`. */
export interface TokenFileStorage extends Omit<Files, 'stat'> {
  inspect(path: string): Promise<Found>;
  /** Like `inspect`, but follows symlinks. */
  inspectTarget(path: string): Promise<Found>;
  /** Like `read`. The permissions are those of the opened file, so replacing the path cannot mix two files. */
  readWithPermissions(path: string, maxBytes: number): Promise<Permissions & { readonly bytes: Uint8Array }>;
  /** Sets the mode, then the owner and group if given, and syncs. Does not follow symlinks. */
  setPermissions(
    path: string,
    permissions: { readonly mode: number; readonly uid?: number; readonly gid?: number },
  ): Promise<void>;
  /** Creates a symlink. Rejects with `EEXIST` if the path exists. */
  link(target: string, path: string): Promise<void>;
  removeDirectory(path: string): Promise<void>;
  /** Changes the content without replacing the file. Rejects unless it is a regular file of the user `uid`. */
  overwrite(path: string, bytes: Uint8Array, uid: number): Promise<void>;
  /** Changes with the content, permissions or identity of any path. `undefined` if that is not certain. Never rejects. */
  fingerprint?(paths: readonly string[]): Promise<string | undefined>;
  readMounts(): Promise<Mounts>;
}

/** The bind mounts on this host at one moment. */
export interface Mounts {
  /** False if the agent cannot see every process. */
  readonly isComplete: boolean;
  of(tokenFilePath: string): Promise<readonly TokenMount[]>;
}

/** Resolves names to ids, or to `undefined` for unknown names. */
export interface Accounts {
  userId(name: string): Promise<number | undefined>;
  groupId(name: string): Promise<number | undefined>;
}

export interface Processes {
  readonly self: { readonly pid: number; readonly uid: number };
  /** Returns the user of a running process, or `undefined` for an unused pid, a thread or a zombie. */
  inspect(pid: number): Promise<{ readonly uid: number } | undefined>;
  signal(pid: number, signal: string): void;
  /** Runs a program without a shell and with only the given environment. On timeout, kills it and its children. */
  run(command: readonly string[], options: RunOptions): Promise<RunOutcome>;
  /** Like `run`, but outside the agent's sandbox if it has one. */
  runAsUnit?(command: readonly string[], options: RunOptions): Promise<RunOutcome>;
  /** Reaches the systemd of the user of a user unit. */
  readonly userUnits?: {
    run(action: readonly string[], unit: string, options: RunOptions): Promise<RunOutcome>;
    /** Resolves to the properties of the unit, or to `undefined` if that systemd does not answer. */
    show(unit: string): Promise<Readonly<Record<string, string>> | undefined>;
  };
  /** Writes text to a Unix socket and reads the response until the peer closes the connection. */
  ask(socket: string, text: string, options: Omit<RunOptions, 'environment'>): Promise<string>;
}

export type { RunOptions, RunOutcome };
