/** Stands between systemd and the program, so that a unit's sockets, watchdog and notifications work through restarts. */
import { randomUUID } from 'node:crypto';
import { chmodSync, closeSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { RunPlan } from '../../plan.ts';
import { filterNotification, withOwnPid } from '../../supervisor/unit-messages.ts';
import type { UnitSettings } from '../../supervisor/unit-settings.ts';
import { attempt } from '../files/usable-files.ts';
import { bindDatagrams, type Datagram, receiveDatagram, sendDatagram } from './datagrams.ts';
import { readOwnUnit } from './own-unit.ts';
import { listDescendants } from './process-tree.ts';
import type { Invocation } from './program.ts';

/** Bounds the time that a flood of messages can take from requests. */
const MESSAGES_AT_ONCE = 100;

/** Does nothing outside a unit. */
export class SystemdUnit {
  readonly #systemd = process.env['NOTIFY_SOCKET'] ?? '';
  readonly #own = /^[/@]/.test(this.#systemd) ? bindOwnSocket() : undefined;
  #settings = readOwnUnit();
  /** False if a start script has changed to another directory. */
  readonly #isInDirectory = this.#resolveDirectory() === attempt(() => process.cwd());

  constructor() {
    process.once('exit', () => this.close());
  }

  /** `undefined` unless the wrapper is the unit's own command. */
  get settings(): UnitSettings | undefined {
    return this.#settings;
  }

  /** An operator may have edited the unit since its start. */
  readAgain(): void {
    this.#settings = readOwnUnit() ?? this.#settings;
  }

  /** How to start `command`, so that it gets what systemd gave to the wrapper. */
  handOver(command: RunPlan['command']): Invocation {
    const ours = (['LISTEN_PID', 'WATCHDOG_PID'] as const).filter((name) => process.env[name] === `${process.pid}`);
    return {
      command: withOwnPid(command, ours),
      variables: this.#own ? { NOTIFY_SOCKET: this.#own.path } : {},
      directory: this.#isInDirectory ? this.#resolveDirectory() : undefined,
      openFiles: this.#settings?.openFiles,
    };
  }

  /** A link such as `current` may name another release by now. */
  #resolveDirectory(): string | undefined {
    const directory = this.#settings?.directory;
    return directory === undefined ? undefined : attempt(() => realpathSync(directory));
  }

  /** Passes on the messages that are waiting. */
  relay(isRestarting: boolean): void {
    if (this.#own === undefined) return;
    for (let count = 0; count < MESSAGES_AT_ONCE; count += 1) {
      const message = receiveDatagram(this.#own.fd);
      if (message === undefined) return;
      const text = filterNotification(message.text, isRestarting);
      if (text.trim() !== '' && isFromProgram(message)) sendDatagram(this.#own.fd, this.#systemd, text, message.files);
      for (const file of message.files) closeSync(file);
    }
  }

  /** For the time in which no program can do so. */
  feedWatchdog(): void {
    if (this.#own !== undefined && 'WATCHDOG_USEC' in process.env)
      sendDatagram(this.#own.fd, this.#systemd, 'WATCHDOG=1');
  }

  /** A wrapper that ends by a signal must call this itself. */
  close(): void {
    const path = this.#own?.path;
    if (path?.startsWith('/')) attempt(() => rmSync(path));
  }
}

/** Prefers a file, because some libraries do not know abstract sockets. A sandboxed unit may be unable to write one. */
function bindOwnSocket(): { readonly fd: number; readonly path: string } | undefined {
  const name = `rollcall-notify-${randomUUID()}`;
  const directories = [process.env['RUNTIME_DIRECTORY']?.split(':')[0] ?? [], tmpdir(), '/dev/shm'].flat();
  for (const path of [...directories.map((directory) => `${directory}/${name}`), `@${name}`]) {
    const fd = bindDatagrams(path);
    if (fd === undefined) continue;
    // The program may change its user. Each message says who sent it.
    if (path.startsWith('/')) attempt(() => chmodSync(path, 0o666));
    return { fd, path };
  }
  return undefined;
}

/** A sender of the wrapper's own user may have ended already, as `systemd-notify` does. */
function isFromProgram({ sender }: Datagram): boolean {
  return sender.uid === process.getuid?.() || listDescendants().includes(sender.pid);
}
