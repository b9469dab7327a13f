/**
 * Turns observations of one front into the findings of `rollcall doctor`, each with a command that repairs or
 * investigates the problem. A front is a small proxy in its own systemd unit. The kernel diverts a server's port to it,
 * so that it can hold requests while the server restarts, or check their tokens. These functions do no I/O.
 */
import { errorTable } from '@rollcall/core/errors';
import {
  deniesLoopback,
  deniesLoopbackInterface,
  findFrontConflict,
  findMissingFilter,
  isKeptDownByFront,
  type Properties,
} from '@rollcall/core/internal/units';
import { type Finding, shellWord } from '@rollcall/protocol';
import type { DiversionFailure } from '@rollcall/run/internal/divert';
import { chargesLockedMemory, type FrontPlan } from '@rollcall/run/internal/fronts';
import { findSocketObstacle, type PortListener } from '../connect/plan/evaluate-ports.ts';
import { guards } from '../connect/records/front-files.ts';

export interface ObservedFront {
  readonly plan: FrontPlan;
  /** The systemd properties of the server's unit. */
  readonly server: Properties;
  /** The systemd properties of the front's unit. */
  readonly front: Properties;
  /** The addresses of this host. */
  readonly localRanges: readonly string[];
  /** The listening sockets, by port. */
  readonly listeners: ReadonlyMap<number, readonly PortListener[]>;
  /** Why the running front cannot connect to its server, or `undefined` if no fault is known. */
  readonly pathFault: string | undefined;
  /** For a front that is not running: why a test of diverting a port failed on this host, if it did. */
  readonly trialFailure: DiversionFailure | undefined;
}

export interface ObservedKernel {
  readonly release: string;
  readonly hasTcpTimestamps: boolean;
  /** The installed commands that change the firewall. */
  readonly firewalls: readonly (keyof typeof ALLOW_LOOPBACK)[];
}

/** For each firewall tool, the shell command that allows all traffic on the loopback interface. */
const ALLOW_LOOPBACK = {
  iptables: 'for t in iptables ip6tables; do $t -I INPUT -i lo -j ACCEPT; $t -I OUTPUT -o lo -j ACCEPT; done',
  // Each table can drop a packet, so each of their input and output chains needs the rule.
  nft: `nft list chains | awk '$1 == "table" { t = $2 " " $3 } $1 == "chain" { c = $2 } /type filter hook (in|out)put/ { print "insert rule", t, c, substr($4, 1, 1) "ifname lo accept" }' | nft -f -`,
} as const;

/** Returns the findings for one front, with causes before their effects. */
export function diagnoseFront(observed: ObservedFront, kernel: ObservedKernel): Finding[] {
  const found = [
    diagnoseMemoryLimit(observed, kernel),
    diagnoseSettings(observed),
    diagnosePath(observed, kernel),
    diagnoseState(observed),
  ];
  return found.flatMap((finding) => finding ?? []);
}

/** Returns the findings about the kernel's settings, for a host that has a front. */
export function diagnoseKernel({ hasTcpTimestamps }: ObservedKernel): Finding[] {
  if (hasTcpTimestamps) return [];
  return [
    {
      code: 'tcp_timestamps_off',
      about: 'net.ipv4.tcp_timestamps',
      text: 'Without TCP timestamps, a front cannot reuse a source port for a minute. It can then open only about 64 connections a second for IPv6, and 448 for IPv4, before it runs short of ports. To make the fix permanent, also correct this setting in /etc/sysctl.d.',
      remedy: 'sysctl -w net.ipv4.tcp_timestamps=1',
    },
  ];
}

function diagnoseMemoryLimit({ plan, front }: ObservedFront, { release }: ObservedKernel): Finding | undefined {
  const { LimitMEMLOCK = 'infinity', FragmentPath = '' } = front;
  if (!chargesLockedMemory(release) || LimitMEMLOCK === 'infinity') return undefined;
  return {
    code: 'front_memory_limit',
    about: plan.front,
    text: `Linux ${release} counts the BPF objects of all of root's processes against this unit's LimitMEMLOCK. The front fails to start once they exceed it.`,
    remedy: `sed -i 's/^LimitMEMLOCK=.*/LimitMEMLOCK=infinity/' ${shellWord(FragmentPath)} && systemctl daemon-reload`,
  };
}

/** Reports settings or sockets of the server's unit that its front does not match or support. */
function diagnoseSettings({ plan, server, front, localRanges, listeners }: ObservedFront): Finding | undefined {
  const finding = { code: 'front_outdated', about: plan.unit };
  const present = { properties: front, localRanges };
  const filter = findMissingFilter(server, present);
  if (filter !== undefined)
    return {
      ...finding,
      text: `This unit’s front lacks the unit’s ${filter}, so a host that the unit denies can connect through the front. A running agent copies that setting to the front.`,
      remedy: 'systemctl restart rollcall-agent',
    };
  const conflict =
    findFrontConflict(server, present) ??
    [...listeners].map(([port, all]) => findSocketObstacle(port, all)).find(Boolean);
  if (conflict === undefined) return undefined;
  const text = `This unit no longer works with its front, because ${conflict}. Undo that change, or remove the unit from Rollcall and connect it again.`;
  return guards(plan)
    ? {
        ...finding,
        text: `${text} Between removing and reconnecting the unit, only the server itself checks the token.`,
        remedy: `systemctl edit ${shellWord(plan.unit)}`,
      }
    : { ...finding, text, remedy: `rollcall service remove ${shellWord(plan.unit)}` };
}

/** Reports why the front cannot connect to its server over loopback. */
function diagnosePath(observed: ObservedFront, { firewalls }: ObservedKernel): Finding | undefined {
  const { plan, server, front, pathFault, trialFailure } = observed;
  const finding = { code: 'front_path_broken', about: plan.unit };
  const fault = pathFault ?? (trialFailure?.code === 'front_path_broken' ? trialFailure.cause : undefined);
  const isFrontFailing = fault !== undefined || front['ActiveState'] !== 'active';
  if (deniesLoopback(server) && isFrontFailing)
    return {
      ...finding,
      text: 'This unit’s IPAddressDeny blocks loopback, which the front uses to connect to the unit.',
      remedy: `systemctl set-property ${shellWord(plan.unit)} IPAddressAllow=localhost`,
    };
  if (deniesLoopbackInterface(server) && isFrontFailing)
    return {
      ...finding,
      text: 'This unit’s RestrictNetworkInterfaces blocks loopback, which the front uses to connect to the unit. Allow the interface lo in that setting.',
      remedy: `systemctl edit ${shellWord(plan.unit)}`,
    };
  if (fault === undefined) return undefined;
  const text = `The front cannot connect to this unit: ${fault}.`;
  if (!fault.includes('firewall') || firewalls.length === 0)
    return { ...finding, text, remedy: `journalctl -u ${shellWord(plan.front)} -n 20` };
  return {
    ...finding,
    text: `${text} The command below allows all traffic on loopback until the firewall is reloaded. Also add that rule to the firewall’s configuration.`,
    remedy: firewalls.map((name) => ALLOW_LOOPBACK[name]).join('; '),
  };
}

/** Reports a front that cannot start or is not running, and a server that is down because of its front. */
function diagnoseState({ plan, server, front, trialFailure }: ObservedFront): Finding | undefined {
  const name = shellWord(plan.front);
  const isRunning = front['ActiveState'] === 'active';
  const startFront = `systemctl restart ${name} || journalctl -u ${name} -n 20`;
  const startServer = `systemctl start ${shellWord(plan.unit)}`;
  if (trialFailure !== undefined && trialFailure.code !== 'front_path_broken') {
    const { text, hint } = errorTable[trialFailure.code];
    const remedy = `journalctl -u ${name} -n 20`;
    return { code: trialFailure.code, about: plan.front, text: `${text} ${hint} (${trialFailure.cause})`, remedy };
  }
  if (isKeptDownByFront(server))
    return {
      code: 'front_blocks_server',
      about: plan.unit,
      text: `This unit is down, because it must not start without ${plan.front}, which ${isRunning ? 'was not running at that time' : 'is not running'}.`,
      // Starting the front also starts its server.
      remedy: isRunning ? startServer : startFront,
    };
  if (isRunning || plan.isOnDemand) return undefined;
  const effect = guards(plan) ? 'refuses every caller' : 'cannot restart without losing requests';
  const text = `This front is not running, so ${plan.unit} ${effect}.`;
  return { code: 'front_stopped', about: plan.front, text, remedy: startFront };
}
