/** Machines with systemd and Rollcall's package, on a network without a route out. `control` shares the test's interfaces. */
import { cpSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { bootMachine, check, type Machine } from '../../e2e/package/machines.ts';

export interface Host extends Machine {
  readonly name: string;
  readonly address: string;
  /** Copies a file or folder of the repository to the host. */
  copy(from: string, to: string): void;
}

export interface HostsPlan {
  readonly hosts: readonly string[];
  readonly image: string;
  readonly deb: string;
  /** A new directory for the disks. */
  readonly dir: string;
  /** Gets the journal of each host. */
  readonly logs: string;
}

/** From the range for documentation. */
const addressOf = (index: number): string => `192.0.2.${index + 1}`;

/** Returns `control` first. */
export async function bootHosts(plan: HostsPlan, cleanup: AsyncDisposableStack): Promise<[Host, ...Host[]]> {
  const names = ['control', ...plan.hosts];
  rmSync(plan.logs, { recursive: true, force: true });
  for (const folder of [plan.dir, plan.logs]) mkdirSync(folder, { recursive: true });
  cleanup.defer(() => rmSync(plan.dir, { recursive: true }));
  await ip(process.pid, 'link add lan type bridge', ...bringUp('lan', addressOf(0)));

  const boot = async (name: string, index: number): Promise<Host> => {
    const [disk, address] = [join(plan.dir, name), addressOf(index)];
    const machine = await bootMachine(plan.image, disk, index === 0 ? process : undefined);
    cleanup.defer(async () => {
      await machine.run('journalctl -o short-iso-precise > /journal').catch(() => machine.write('/journal', ''));
      cpSync(join(disk, 'journal'), join(plan.logs, `${name}.log`));
      await machine.stop();
    });
    if (index > 0) {
      await ip(process.pid, `link add host${index} up master lan type veth peer name eth0 netns ${machine.pid}`);
      await ip(machine.pid, ...bringUp('eth0', address));
    }
    const known = names.map((one, at) => `${addressOf(at)} ${one}\n`);
    machine.write('/etc/hosts', `127.0.0.1 localhost\n${known.join('')}`);
    const copy: Host['copy'] = (from, to) => cpSync(from, join(disk, to), { recursive: true });
    copy(plan.deb, '/root/rollcall.deb');
    await machine.run('dpkg -i rollcall.deb; rm rollcall.deb');
    return { ...machine, name, address, copy };
  };
  const booting = [boot('control', 0), ...plan.hosts.map((name, at) => boot(name, at + 1))] as const;
  // If one fails, the others must still register their cleanup.
  await Promise.allSettled(booting);
  return Promise.all([...booting]);
}

function bringUp(device: string, address: string): string[] {
  return ['link set lo up', `address add ${address}/24 dev ${device}`, `link set ${device} up`];
}

/** In the network of that process. */
async function ip(pid: number, ...commands: readonly string[]): Promise<void> {
  for (const command of commands) await check('nsenter', [`--net=/proc/${pid}/ns/net`, 'ip', ...command.split(' ')]);
}
