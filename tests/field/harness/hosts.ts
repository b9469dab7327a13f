/** Machines with systemd and Rollcall's package, on a network without a route out. `control` shares the test's interfaces. */
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bootRoot, check, type Machine } from '../../e2e/package/machines.ts';

export interface Host extends Machine {
  readonly name: string;
  readonly address: string;
  /** Copies a file or folder of the repository to the host. */
  copy(from: string, to: string): void;
  read(path: string): string;
  /** Installs the package under test over `earlierDeb`. */
  upgrade(): Promise<void>;
  /** Its network returns only after the boot. Not for `control`. */
  reboot(): Promise<void>;
}

export interface HostsPlan {
  readonly hosts: readonly string[];
  readonly image: string;
  readonly deb: string;
  /** Installed in place of `deb`. */
  readonly earlierDeb?: string | undefined;
  readonly plainFolders?: readonly string[];
  /** Where to mount the disks, which end with the mount namespace of this process. */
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
  await check('mount', ['-t', 'tmpfs', 'disks', plan.dir]);
  await ip(process.pid, 'link add lan type bridge', ...bringUp('lan', addressOf(0)));

  const boot = async (name: string, index: number): Promise<Host> => {
    const disk = await createDisk(plan, name);
    const address = addressOf(index);
    let machine = await bootRoot(disk, index === 0 ? process : undefined);
    cleanup.defer(() => machine.stop());
    let boots = 0;
    // The link of the last boot may still exist, and the others remember its hardware address.
    const plugIn = async (): Promise<void> => {
      boots += 1;
      const peer = `name eth0 address 02:00:00:00:00:${index.toString(16).padStart(2, '0')} netns ${machine.pid}`;
      await ip(process.pid, `link add host${index}-${boots} up master lan type veth peer ${peer}`);
      await ip(machine.pid, ...bringUp('eth0', address));
    };
    if (index > 0) await plugIn();
    const known = names.map((one, at) => `${addressOf(at)} ${one}\n`);
    machine.write('/etc/hosts', `127.0.0.1 localhost\n${known.join('')}`);
    const copy: Host['copy'] = (from, to) => cpSync(from, join(disk, to), { recursive: true });
    const install = async (deb: string): Promise<void> => {
      copy(deb, '/root/rollcall.deb');
      await machine.run('dpkg -i rollcall.deb; rm rollcall.deb');
    };
    await install(plan.earlierDeb ?? plan.deb);
    const read: Host['read'] = (path) => readFileSync(join(disk, path), 'utf8');
    return {
      ...{ name, address, copy, read, write: machine.write, upgrade: () => install(plan.deb) },
      get pid() {
        return machine.pid;
      },
      run: (script) => machine.run(script),
      shutDown: () => machine.shutDown(),
      stop: () => machine.stop(),
      async reboot() {
        await machine.shutDown();
        machine = await bootRoot(disk);
        await plugIn();
      },
    };
  };
  const booting = [boot('control', 0), ...plan.hosts.map((name, at) => boot(name, at + 1))] as const;
  // If one fails, the others must still register their cleanup.
  await Promise.allSettled(booting);
  const hosts = await Promise.all([...booting]);
  for (const host of hosts)
    cleanup.defer(async () =>
      writeFileSync(join(plan.logs, `${host.name}.log`), await host.run('journalctl -o short-iso-precise')),
    );
  return hosts;
}

/** An overlay, because a copy of the image for each host would take longer than the rest of the setup. */
async function createDisk({ dir, image, plainFolders = [] }: HostsPlan, name: string): Promise<string> {
  const disk = join(dir, name);
  for (const folder of [disk, `${disk}.upper`, `${disk}.work`]) mkdirSync(folder);
  const layers = `lowerdir=${image},upperdir=${disk}.upper,workdir=${disk}.work`;
  await check('mount', ['-t', 'overlay', '-o', layers, name, disk]);
  for (const folder of plainFolders) await check('mount', ['--mkdir', '-t', 'tmpfs', name, join(disk, folder)]);
  return disk;
}

function bringUp(device: string, address: string): string[] {
  return ['link set lo up', `address add ${address}/24 dev ${device}`, `link set ${device} up`];
}

/** In the network of that process. */
async function ip(pid: number, ...commands: readonly string[]): Promise<void> {
  for (const command of commands) await check('nsenter', [`--net=/proc/${pid}/ns/net`, 'ip', ...command.split(' ')]);
}
