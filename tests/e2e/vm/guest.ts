/** A Debian machine with Debian's own kernel, under QEMU's software emulation. Tests log in with SSH, as an operator does. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { shellWord } from '@rollcall/protocol';
import { findTool } from '../harness/tool.ts';
import { waitUntil } from '../harness/wait-until.ts';
import { check } from '../package/machines.ts';
import { type Image, prepareImage, type System } from './image.ts';
import { hasExited, kill, type Network } from './network.ts';

const EMULATORS = {
  amd64: { command: ['qemu-system-x86_64', '-machine', 'q35', '-cpu', 'Nehalem'], console: 'ttyS0' },
  arm64: { command: ['qemu-system-aarch64', '-machine', 'virt', '-cpu', 'cortex-a72'], console: 'ttyAMA0' },
} as const;
/**
 * Under emulation, the agent and the fronts keep one processor busy. The search for copies has a low priority, and would
 * take minutes without a second processor.
 */
const PROCESSORS = 2;
const PROGRAMS = ['qemu-system-x86_64', 'qemu-system-aarch64', 'qemu-img', 'mmdebstrap', 'depmod', 'cpio', 'ssh'];

export const canBootGuests: boolean =
  process.getuid?.() === 0 && process.arch === 'x64' && PROGRAMS.every((name) => findTool(name) !== undefined);

/** For a script that fails until the guest is ready. Emulation is about ten times slower than the machine. */
export const WHILE_FAILING = { refusals: ['exited with'], withinMs: 400_000, everyMs: 1_000 } as const;

export class Guest {
  readonly #network: Network;
  readonly #system: System;
  readonly #image: Image;
  readonly #directory: string;
  #emulator: ChildProcess | undefined;
  /** All commands share this connection, because a login is slow. */
  #connection: ChildProcess | undefined;

  private constructor(network: Network, system: System, image: Image, directory: string) {
    this.#network = network;
    this.#system = system;
    this.#image = image;
    this.#directory = directory;
  }

  /** Creates a guest that is powered off. Its changes go to `directory`, and its second disk is a tar archive with `file`. */
  static async create(network: Network, system: System, directory: string, file: string): Promise<Guest> {
    const image = await prepareImage(system);
    await check('qemu-img', ['create', '-f', 'qcow2', '-F', 'raw', '-b', image.disk, join(directory, 'disk')]);
    await check('tar', ['-cf', join(directory, 'archive'), '-C', dirname(file), basename(file)]);
    return new Guest(network, system, image, directory);
  }

  /** Powers the guest on, and resolves when it accepts commands. SELinux is off, unless `hasSelinux` is set. */
  async boot({ hasSelinux = false } = {}): Promise<void> {
    const { command, console: device } = EMULATORS[this.#system.architecture];
    const log = join(this.#directory, 'console');
    const emulator = this.#network.start([
      ...command,
      ...['-accel', 'tcg,thread=multi', '-smp', String(PROCESSORS), '-m', '2048'],
      ...['-nodefaults', '-no-reboot', '-display', 'none', '-serial', `file:${log}`],
      ...['-kernel', this.#image.kernel, '-initrd', this.#image.initrd],
      ...['-append', `console=${device} quiet panic=-1 mitigations=off${hasSelinux ? ' security=selinux' : ''}`],
      ...['-drive', `file=${join(this.#directory, 'disk')},format=qcow2,if=virtio`],
      ...['-drive', `file=${join(this.#directory, 'archive')},format=raw,if=virtio,readonly=on`],
      ...['-netdev', 'tap,id=lan,ifname=tap0,script=no,downscript=no'],
      ...['-device', 'virtio-net-pci,netdev=lan,romfile=', '-device', 'virtio-rng-pci'],
    ]);
    this.#emulator = emulator;
    const logIn = async (): Promise<boolean> => {
      if (hasExited(emulator)) throw new Error('The guest has stopped.');
      if (this.#connection === undefined || hasExited(this.#connection))
        this.#connection = this.#network.start(this.#ssh('-MN', '-oConnectTimeout=20'), { stdio: 'ignore' });
      await this.#network.run(this.#ssh('-Ocheck'));
      return true;
    };
    await waitUntil('the guest accepts a login', logIn, { ...WHILE_FAILING, story: () => readFileSync(log, 'utf8') });
  }

  /** Runs a shell script as root in /root. Resolves with its output, and rejects if a command fails. */
  run(script: string): Promise<string> {
    return this.#network.run([...this.#ssh(), `set -e; export COLUMNS=200 DEBIAN_FRONTEND=noninteractive; ${script}`]);
  }

  /** Repeats a script until it succeeds. */
  eventually(script: string): Promise<string> {
    return waitUntil(script, async () => (await this.run(script)) || 'yes', WHILE_FAILING);
  }

  async write(path: string, content: string): Promise<void> {
    await this.run(`mkdir -p ${dirname(path)}; printf %s ${shellWord(content)} > ${path}`);
  }

  /** Lets systemd stop its units in order, and resolves when the power is off. */
  async shutDown(): Promise<void> {
    const exited = once(this.#emulator as ChildProcess, 'exit');
    // The shutdown can close the connection before the command has returned.
    await Promise.race([this.run('systemctl poweroff').catch(() => undefined), exited]);
    await exited;
    await this.#disconnect();
  }

  /** The guest loses whatever its kernel has not written to the disk. */
  async cutPower(): Promise<void> {
    await kill(this.#emulator as ChildProcess);
    await this.#disconnect();
  }

  async #disconnect(): Promise<void> {
    if (this.#connection !== undefined) await kill(this.#connection);
    rmSync(join(this.#directory, 'ssh'), { force: true });
  }

  #ssh(...flags: string[]): string[] {
    const options = ['BatchMode=yes', 'StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'LogLevel=error'];
    return [
      ...['ssh', '-F', 'none', '-i', this.#image.key, '-S', join(this.#directory, 'ssh')],
      ...options.map((option) => `-o${option}`),
      ...flags,
      'root@192.0.2.1',
    ];
  }
}
