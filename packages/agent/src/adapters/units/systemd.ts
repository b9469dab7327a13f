/** Implements the `Systemd` port with systemctl, the journal and the kernel's tables. */
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { isUserUnit, MANAGER_STOPPED, type Properties } from '@rollcall/core/internal/units';
import { type Activity, portOf } from '@rollcall/restarts/internal/engine';
import { sendOrder } from '@rollcall/run/internal/fronts';
import { readFields } from '../../token-files/read-fields.ts';
import { SYSTEM_PATH } from '../../token-files/reload-program.ts';
import { findExit } from '../../token-files/restart-unit.ts';
import type { Systemd } from '../../units/unit-ports.ts';
import { listeningAddresses, processName, readBootId } from '../system/read-proc.ts';
import { systemProcesses as processes } from '../system/system-processes.ts';
import { systemEdits } from './edit-ports.ts';
import { scheduleFallbackStart } from './fallback-start.ts';
import { runAsRoot, runBeside } from './run-side-unit.ts';
import { systemctl } from './systemctl.ts';
import { managerFor } from './unit-managers.ts';

const JOURNALCTL = '/usr/bin/journalctl';
/** cgroup v2, and the two mounts of systemd's hierarchy beside v1. */
const CGROUP_ROOTS = ['/sys/fs/cgroup', '/sys/fs/cgroup/unified', '/sys/fs/cgroup/systemd'];
/** By default, Linux picks a port from here on for a program that asks for any. */
const DEFAULT_FIRST_EPHEMERAL_PORT = 32_768;
const PORT_RANGE = '/proc/sys/net/ipv4/ip_local_port_range';
/** The results with which a job of systemd has really run. */
const JOB_RESULTS = ['done', 'failed', 'timeout', 'dependency'].map((result) => `JOB_RESULT=${result}`);

export const systemd: Systemd = {
  uptimeMs: () => Number(process.hrtime.bigint() / 1_000_000n),
  bootId: readBootId,
  changeMarker: (unit) => managerFor(unit).changeMarker(unit),
  show: (unit) => managerFor(unit).show(unit),
  readActivity,
  async readEnding(properties, InvocationID) {
    const { Id: unit = '', LoadState } = properties;
    if (LoadState === MANAGER_STOPPED) return { wasStopped: true, exit: undefined };
    await readFields({ processes }, [JOURNALCTL, '--sync']);
    const format = ['--no-pager', '--boot', '--lines=1', '--output=export', '--output-fields=JOB_TYPE'];
    const matches = [...managerFor(unit).journalMatches(unit), ...JOB_RESULTS];
    const lastJob = await readFields({ processes }, [JOURNALCTL, ...format, ...matches]);
    return {
      wasStopped: lastJob?.['JOB_TYPE'] === 'stop',
      exit: await findExit({ processes }, properties, { InvocationID }),
    };
  },
  async request(verb, unit, tied = []) {
    const affected = verb === 'reload' ? [unit] : [unit, ...tied];
    // Failed starts count against a unit's limit, and its count of crashes must begin at zero.
    for (const one of affected) await managerFor(one).systemctl(['reset-failed'], one);
    // A timer of the system cannot depend on a user's unit.
    if (verb === 'stop' && !isUserUnit(unit)) await scheduleFallbackStart(unit, tied);
    await managerFor(unit).systemctl([verb, '--no-block'], unit);
    // systemd restarts only the tied units that are running, and starts none.
    if (verb === 'restart' || verb === 'start')
      for (const one of tied) await managerFor(one).systemctl(['start', '--no-block'], one);
  },
  orderFront: sendOrder,
  async startFront(front) {
    await systemctl(['start', '--no-block'], front);
  },
  readFile: async (path, unit) => (await systemEdits.read(path, unit))?.content,
  runDrain: (unit, script, limit) =>
    runAsRoot(['/bin/sh', '-c', script], { ...limit, environment: { PATH: SYSTEM_PATH, ROLLCALL_UNIT: unit } }),
  modifiedAtMs: async (path) => (await stat(path).catch(() => undefined))?.mtimeMs,
  runBeside,
};

/** Also those at ports that the kernel may have chosen. */
export async function listAddresses(controlGroup: string): Promise<readonly string[]> {
  return listeningAddresses(await listProcessesOf(controlGroup));
}

/** Resolves to the names of the processes, besides the main one, that systemd kills when it stops the unit. */
export async function listKilledChildren({ ControlGroup, KillMode, MainPID }: Properties): Promise<string[]> {
  if (!ControlGroup || KillMode === 'process' || KillMode === 'none') return [];
  const pids = await Promise.all(CGROUP_ROOTS.map((root) => listAllMembers(root + ControlGroup)));
  return [...new Set(pids.flat())].filter((pid) => pid !== Number(MainPID)).map(processName);
}

/** Also lists the processes of the groups below, such as the virtual machines of a unit with `Delegate=`. */
async function listAllMembers(group: string): Promise<number[]> {
  const entries = await readdir(group, { recursive: true }).catch(() => []);
  const lists = entries.filter((name) => basename(name) === 'cgroup.procs');
  const texts = await Promise.all(lists.map((name) => readFile(`${group}/${name}`, 'latin1').catch(() => '')));
  return texts.flatMap((text) => text.match(/\d+/g) ?? []).map(Number);
}

async function listProcessesOf(controlGroup: string | undefined): Promise<number[]> {
  const found = controlGroup ? await Promise.all(CGROUP_ROOTS.map((root) => listMembers(root + controlGroup))) : [];
  return [...new Set(found.flat())];
}

async function readActivity({ ControlGroup, KillMode, MainPID = '0' }: Properties): Promise<Activity> {
  const pids = await listProcessesOf(ControlGroup);
  // Children that outlive a restart, such as virtual machines, open and close their ports as they like.
  const own = KillMode === 'process' && MainPID !== '0' ? [Number(MainPID)] : pids;
  const all = listeningAddresses(own);
  const addresses = all.filter((address) => portOf(address) < DEFAULT_FIRST_EPHEMERAL_PORT);
  const first = Number.parseInt(await readFile(PORT_RANGE, 'latin1').catch(() => ''), 10);
  const count = new Set(all.map(portOf).filter((port) => port >= first)).size;
  const isRangeWidened = first < DEFAULT_FIRST_EPHEMERAL_PORT;
  return { addresses, hasProcesses: pids.length > 0, ...(isRangeWidened && { ephemeral: { first, count } }) };
}

/** A unit with `Delegate=` has groups below its own. Those may be containers, which are not its program. */
async function listMembers(group: string): Promise<number[]> {
  const own = (await readFile(`${group}/cgroup.procs`, 'latin1').catch(() => '')).match(/\d+/g)?.map(Number) ?? [];
  if (own.length > 0) return own;
  const entries = await readdir(group, { withFileTypes: true }).catch(() => []);
  const below = entries.filter((entry) => entry.isDirectory()).map(({ name }) => listMembers(`${group}/${name}`));
  return (await Promise.all(below)).flat();
}
