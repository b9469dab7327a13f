/** What the restarts of a rotation mean for callers, in words. */
import { isComposeUnit } from '../units/containers.ts';
import { describeUnhonored } from '../units/wrapped-unit.ts';
import { formatSpan } from './age.ts';
import { countOf } from './phrases.ts';
import { printable } from './printable.ts';

export interface PlannedRestart {
  readonly service: string;
  readonly instances: number;
  readonly atOnce: number;
  readonly times: number;
  readonly handover: string;
  readonly holdsOnDemand?: boolean;
  readonly restartMs?: number;
  readonly stopMs?: number;
  readonly unhonored?: { readonly unit: string; readonly settings: readonly string[] };
  readonly front?: string;
  readonly tiedUnits?: readonly string[];
}

export function describeRestart(restart: PlannedRestart): string[] {
  const {
    service,
    instances,
    atOnce,
    times,
    handover,
    holdsOnDemand = false,
    restartMs,
    stopMs,
    unhonored,
    front,
    tiedUnits,
  } = restart;
  const pace = instances === 1 ? '' : `, ${Math.min(atOnce, instances)} at a time`;
  const often = times === 1 ? '' : `, ${times} times each`;
  const took = restartMs === undefined ? 'not timed yet' : `last took ${formatSpan(Math.max(restartMs, 1_000))}`;
  const effect =
    handover === 'overlaps'
      ? 'The new process starts before the old one stops'
      : handover === 'holds' || holdsOnDemand
        ? `${front === 'hold' ? 'New connections' : 'Requests'} wait during the restart`
        : `If it serves requests, they fail during the restart${instances > atOnce ? ', unless a load balancer tries another instance' : ''}`;
  return [
    `${printable(service)}: ${countOf(instances, 'instance')}${pace}${often}, ${took}. ${effect}`,
    ...(front === undefined ? [] : describeEndings(front, holdsOnDemand)),
    ...(tiedUnits === undefined ? [] : [describeTiedUnits(tiedUnits)]),
    ...(stopMs === undefined ? [] : [describeStop(stopMs)]),
    ...(unhonored === undefined ? [] : [describeUnhonored(unhonored.unit, unhonored.settings)]),
  ];
}

/** Returns the sentence, without a period, about the units that restart together with a connected one. */
export function describeTiedUnits(units: readonly string[]): string {
  const restarter = units.some(isComposeUnit) ? 'Docker' : 'systemd';
  return `${restarter} also restarts ${printable(units.join(', '))}, which must become healthy too`;
}

function describeEndings(front: string, isOnDemand: boolean): string[] {
  const memory = 'the program loses any state that it keeps only in memory';
  if (front !== 'hold') return [`Open streams are closed, and ${memory}`];
  if (isOnDemand)
    return [
      'With --on-demand, a request on a connection that stays open can be lost, also with plain HTTP/1',
      `Open connections are closed, and ${memory}. Connections that are opened during the restart are also closed, when the front exits`,
    ];
  return [
    'A plain HTTP/1 request is lost only if it runs longer than --drain-timeout, or exceeds --hold-timeout or --hold-limit',
    'With TLS, HTTP/2, WebSockets or any other protocol, a busy connection can lose a request',
    `Open connections are closed, except plain HTTP/1 connections. Server-sent event streams are closed too, and ${memory}`,
  ];
}

/** An agent reports no limit as a week. */
function describeStop(stopMs: number): string {
  const limit = stopMs >= 7 * 86_400_000 ? 'a week or longer' : `up to ${formatSpan(stopMs)}`;
  return `Its unit may take ${limit} to stop, and the next instance waits until it has stopped`;
}

/**
 * For a shared token. `--hold` reads no token, so Rollcall cannot tell whether the program checks the token or only
 * sends it. Hosts switch in any order, so each refusal can last as long as the whole switch.
 */
export function describeRefusals(restarts: readonly PlannedRestart[], switchMs: number): string[] {
  const held = restarts.filter(({ front }) => front === 'hold').map(({ service }) => printable(service));
  if (held.length === 0) return [];
  return [
    `only if ${held.join(' or ')} checks this token, because --hold gives a program one version at a time:`,
    'the new version is rejected from when a caller switches until the instance restarts',
    'the old version is rejected from when the instance restarts until the caller switches',
    `Expect up to ${formatSpan(Math.max(switchMs, 1_000))} of rejections, and the same in a rollback. A caller that Rollcall does not update stays rejected, and Rollcall cannot identify it`,
  ];
}
