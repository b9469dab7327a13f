/** Observes the fronts of this host for `rollcall doctor`. It needs no running agent. */
import { dirname } from 'node:path';
import { isComposeUnit, type Properties, parseProperties, withSliceFilters } from '@rollcall/core/internal/units';
import type { Finding } from '@rollcall/protocol';
import type { DiversionFailure } from '@rollcall/run/internal/divert';
import { type FrontPlan, readLocalRanges, readPathFault } from '@rollcall/run/internal/fronts';
import { DEFAULT_AGENT_CONFIG } from '../config/agent-state.ts';
import type { PortListener } from '../connect/plan/evaluate-ports.ts';
import { exists } from '../input/exists.ts';
import type { Io } from '../ports.ts';
import { diagnoseFront, diagnoseKernel, type ObservedFront, type ObservedKernel } from './diagnose-front.ts';

const PLANS = `${dirname(DEFAULT_AGENT_CONFIG)}/fronts`;

/** Returns the findings for all fronts. Only root can examine them. */
export async function checkFronts(io: Io): Promise<Finding[]> {
  const { configFiles, machine } = io;
  const names = configFiles.uid === 0 ? (await configFiles.list(PLANS)).filter((name) => name.endsWith('.json')) : [];
  if (names.length === 0) return [];
  const kernel = await observeKernel(io);
  let trial: Promise<DiversionFailure | undefined> | undefined;
  const tryOnce = (): Promise<DiversionFailure | undefined> => {
    trial ??= machine.tryDiversion();
    return trial;
  };
  const findings = diagnoseKernel(kernel);
  for (const name of names) {
    const observed = await observeFront(io, `${PLANS}/${name}`, tryOnce).catch(() => undefined);
    if (observed === undefined) findings.push(describeUnreadable(name));
    else findings.push(...diagnoseFront(observed, kernel).map((finding) => ({ ...finding, unit: observed.plan.unit })));
  }
  return findings;
}

/** Rejects if the plan is unreadable, or systemd does not answer. */
async function observeFront(
  { configFiles, machine }: Io,
  path: string,
  tryDiversion: () => Promise<DiversionFailure | undefined>,
): Promise<ObservedFront> {
  const plan = JSON.parse((await configFiles.read(path))?.text ?? '') as FrontPlan;
  const show = async (unit: string): Promise<Properties> => parseProperties(await machine.systemctl(['show'], unit));
  const server = isComposeUnit(plan.unit) ? {} : await withSliceFilters(await show(plan.unit), show);
  const front = await show(plan.front);
  const { ControlGroup: group } = server;
  const listeners = new Map<number, readonly PortListener[]>();
  if (group !== undefined)
    for (const { port } of plan.ports) listeners.set(port, await machine.inspectPort(group, port));
  const trialFailure = front['ActiveState'] === 'active' ? undefined : await tryDiversion();
  const localRanges = await readLocalRanges();
  const pathFault = await readPathFault(plan.front);
  return { plan, server, front, localRanges, listeners, trialFailure, pathFault };
}

async function observeKernel(io: Io): Promise<ObservedKernel> {
  const read = async (name: string): Promise<string> =>
    (await io.configFiles.read(`/proc/sys/${name}`))?.text.trim() ?? '';
  const firewalls: ObservedKernel['firewalls'][number][] = [];
  for (const name of ['iptables', 'nft'] as const) if (await exists(io, `/usr/sbin/${name}`)) firewalls.push(name);
  const hasTcpTimestamps = (await read('net/ipv4/tcp_timestamps')) !== '0';
  return { release: await read('kernel/osrelease'), hasTcpTimestamps, firewalls };
}

function describeUnreadable(name: string): Finding {
  return {
    code: 'unit_state_unknown',
    about: `${PLANS}/${name}`,
    text: 'This file is damaged, or systemd is not responding, so the front that the file describes cannot be examined.',
    remedy: "systemctl status 'rollcall-front-*'",
  };
}
