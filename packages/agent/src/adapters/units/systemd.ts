/**
 * Lets the agent observe and restart the systemd services whose secrets it changes. It implements the `Systemd` port
 * with systemctl, the journal, cgroups and /proc. `../../units/unit-ports.ts` documents the methods. A tied unit is one
 * that restarts together with another, and a front is Rollcall's proxy in front of a service's port.
 */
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
/** The mount point of cgroup v2, and the two mount points of systemd's hierarchy on a host with cgroup v1. */
const CGROUP_ROOTS = ['/sys/fs/cgroup', '/sys/fs/cgroup/unified', '/sys/fs/cgroup/systemd'];
/** By default, Linux assigns a port from this number upward to a program that does not ask for a specific one. */
const DEFAULT_FIRST_EPHEMERAL_PORT = 32_768;
const PORT_RANGE = '/proc/sys/net/ipv4/ip_local_port_range';
/** Journal matches for the systemd jobs that actually ran, as opposed to those that were canceled or skipped. */
const JOB_RESULTS = ['done', 'failed', 'timeout', 'dependency'].map((result) => `JOB_RESULT=${result}`);

/** The real implementation of the port, for both system units and user units. */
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
    // Reset first, because failed starts count against the unit's start limit, and its crash count must begin at zero.
    for (const one of affected) await managerFor(one).systemctl(['reset-failed'], one);
    // Have systemd start the unit if the agent never does. A system timer cannot do that for a user unit.
    if (verb === 'stop' && !isUserUnit(unit)) await scheduleFallbackStart(unit, tied);
    await managerFor(unit).systemctl([verb, '--no-block'], unit);
    // systemd restarts only the tied units that are running, so start the others explicitly.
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

/** Resolves to the TCP addresses on which a cgroup's processes listen, including those with ephemeral ports. */
export async function listAddresses(controlGroup: string): Promise<readonly string[]> {
  return listeningAddresses(await listProcessesOf(controlGroup));
}

/** Resolves to the names of the processes, other than the main one, that systemd kills when it stops the unit. */
export async function listKilledChildren({ ControlGroup, KillMode, MainPID }: Properties): Promise<string[]> {
  if (!ControlGroup || KillMode === 'process' || KillMode === 'none') return [];
  const pids = await Promise.all(CGROUP_ROOTS.map((root) => listAllMembers(root + ControlGroup)));
  return [...new Set(pids.flat())].filter((pid) => pid !== Number(MainPID)).map(processName);
}

/** Lists the processes of a cgroup and of all groups below it, such as the VMs of a unit with `Delegate=`. */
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

/**
 * Resolves to whether a unit has processes, and the addresses on which it listens, without the default ephemeral ports.
 * If the host's ephemeral range starts lower, it also reports that start and the number of ports in the range.
 */
async function readActivity({ ControlGroup, KillMode, MainPID = '0' }: Properties): Promise<Activity> {
  const pids = await listProcessesOf(ControlGroup);
  // Ignore children that outlive a restart, such as virtual machines, because their ports open and close independently.
  const own = KillMode === 'process' && MainPID !== '0' ? [Number(MainPID)] : pids;
  const all = listeningAddresses(own);
  const addresses = all.filter((address) => portOf(address) < DEFAULT_FIRST_EPHEMERAL_PORT);
  const first = Number.parseInt(await readFile(PORT_RANGE, 'latin1').catch(() => ''), 10);
  const count = new Set(all.map(portOf).filter((port) => port >= first)).size;
  const isRangeWidened = first < DEFAULT_FIRST_EPHEMERAL_PORT;
  return { addresses, hasProcesses: pids.length > 0, ...(isRangeWidened && { ephemeral: { first, count } }) };
}

/**
 * Lists the processes of a cgroup, or, only if it has none, those of the groups below it. A unit with `Delegate=` has
 * such groups, and they may be containers that are not part of its program.
 */
async function listMembers(group: string): Promise<number[]> {
  const own = (await readFile(`${group}/cgroup.procs`, 'latin1').catch(() => '')).match(/\d+/g)?.map(Number) ?? [];
  if (own.length > 0) return own;
  const entries = await readdir(group, { withFileTypes: true }).catch(() => []);
  const below = entries.filter((entry) => entry.isDirectory()).map(({ name }) => listMembers(`${group}/${name}`));
  return (await Promise.all(below)).flat();
}
