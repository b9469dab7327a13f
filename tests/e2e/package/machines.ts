/** Clean Debian systems that boot their own systemd in containers. They have no route to any network. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { root } from '../harness/child.ts';
import { findTool, runTool } from '../harness/tool.ts';
import { waitUntil } from '../harness/wait-until.ts';

export interface Machine {
  /** Of its systemd, as the test sees it. */
  readonly pid: number;
  /** Runs a shell script as root in /root. Resolves with its output, and rejects if a command fails. */
  run(script: string): Promise<string>;
  write(path: string, content: string | Buffer): void;
  /** Lets systemd stop its units in order. */
  shutDown(): Promise<void>;
  stop(): Promise<void>;
}

export const canBootMachines =
  process.getuid?.() === 0 && ['mmdebstrap', 'systemd-nspawn'].every((name) => findTool(name) !== undefined);

const PATH = '/usr/sbin:/usr/bin:/sbin:/bin';
/** Other tests may be copying their disks at the same time. */
const BOOT_MS = 120_000;

/** Returns the path of a cached root. */
export async function bootstrapDebian(suite: string): Promise<string> {
  const cached = join(root, 'node_modules/.cache/rollcall', `root-${suite}`);
  mkdirSync(dirname(cached), { recursive: true });
  // Test files that need the same root wait for the first one.
  await check('flock', [`${cached}.lock`, 'sh', join(import.meta.dirname, 'debian-root.sh'), suite, cached]);
  return cached;
}

/** Gives systemd-nspawn a private cgroup v2 subtree and /run, so that it also works on a host without systemd. */
const ISOLATE = `
  mount -t tmpfs tmpfs /run
  mount -t tmpfs tmpfs /sys/fs/cgroup
  mkdir /run/cgroup /run/bpf
  mount -t bpf -o mode=700 bpf /run/bpf
  mount -t cgroup2 cgroup2 /run/cgroup
  parent=/run/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)
  group=$parent/rollcall-test-$$
  mkdir "$group"
  trap 'echo $$ > "$parent/cgroup.procs"; find "$group" -depth -type d -delete' EXIT
  echo $$ > "$group/cgroup.procs"
  unshare --cgroup --pid --fork --mount-proc sh -ec 'mount -t cgroup2 cgroup2 /sys/fs/cgroup; systemd-nspawn "$@"; exit' sh "$@"`;

/** What a front needs, and a real host has. Its programs stay in the network and the cgroups of the machine. */
const DIVERTING = [
  '--bind=/run/bpf:/sys/fs/bpf',
  '--capability=CAP_BPF,CAP_NET_ADMIN',
  '--system-call-filter=bpf pidfd_getfd',
];

/** What runc needs as well. An engine's bridges and firewall rules stay in the network of the machine. */
const CONTAINERS = '--system-call-filter=add_key keyctl';

/** Boots a copy of `image` in `directory`, whose name becomes the host name. It shares the loopback interface of `peer`. */
export async function bootMachine(image: string, directory: string, peer?: Machine): Promise<Machine> {
  await check('cp', ['-a', image, directory]);
  return bootRoot(directory, peer);
}

/** Boots the system that is in `directory`, in the network of the process `peer` or else in its own. */
export async function bootRoot(directory: string, peer?: Pick<Machine, 'pid'>): Promise<Machine> {
  const network = peer === undefined ? ['--private-network'] : [];
  const options = [
    '--boot',
    '--register=no',
    '--keep-unit',
    '--link-journal=no',
    ...network,
    ...DIVERTING,
    CONTAINERS,
    '-D',
    directory,
  ];
  const peerNetwork = `--net=/proc/${peer?.pid ?? process.pid}/ns/net`;
  const child = spawn('nsenter', [peerNetwork, 'unshare', '--mount', 'sh', '-ec', ISOLATE, 'sh', ...options], {
    env: { PATH },
  });
  const ended = once(child, 'exit');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk.toString();
    });
  }
  const story = () => output;
  // A command of the script can exit while its files in /proc are being read.
  const pid = await waitUntil('systemd starts', () => findSystemd(child.pid ?? 0), {
    refusals: ['ESRCH'],
    withinMs: BOOT_MS,
    story,
  });
  const machine: Machine = {
    pid,
    run: (script) => check('nsenter', ['--all', `--target=${pid}`, 'sh', '-ec', `cd; ${script}`]),
    write: (path, content) => writeFileSync(join(directory, path), content),
    shutDown: async () => {
      // For systemd, this signal means `poweroff`.
      await check('bash', ['-c', `kill -s RTMIN+4 ${pid}`]);
      await ended;
    },
    stop: async () => {
      if (child.exitCode === null) process.kill(pid, 'SIGKILL');
      await ended;
    },
  };
  try {
    await waitUntil('the boot ends', () => machine.run('systemctl is-active multi-user.target'), {
      refusals: ['exited with'],
      withinMs: BOOT_MS,
      everyMs: 300,
      story,
    });
  } catch (error) {
    await machine.stop();
    throw error;
  }
  return machine;
}

function findSystemd(pid: number): number | undefined {
  if (readFileSync(`/proc/${pid}/comm`, 'utf8') === 'systemd\n') return pid;
  const child = Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10);
  return Number.isNaN(child) ? undefined : findSystemd(child);
}

export async function check(program: string, args: readonly string[]): Promise<string> {
  const env = { PATH, HOME: '/root', COLUMNS: '200', DEBIAN_FRONTEND: 'noninteractive' };
  const { code, stdout, stderr } = await runTool(program, args, { env, withinMs: 900_000 });
  if (code !== 0) throw new Error(`${program} ${args.join(' ')} exited with ${code}:\n${stdout.toString()}${stderr}`);
  return stdout.toString().trim();
}
