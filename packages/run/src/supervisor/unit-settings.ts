/** How a systemd unit stops and starts its program, so that the wrapper's restart does the same. */
import { constants } from 'node:os';
import { type Properties, parseTimeLimit } from '@rollcall/core/internal/units';
import type { Signal } from './state.ts';

export interface StopRules {
  readonly signal: Signal;
  /** What follows for the other processes once the main one has ended. */
  readonly others: 'signal' | 'kill' | 'leave';
}

export interface UnitSettings extends StopRules {
  /** The signals with which systemd ends the unit. */
  readonly endings: readonly Signal[];
  readonly stopTimeoutMs: number;
  readonly directory: string | undefined;
  /** The soft limit. */
  readonly openFiles: number | undefined;
}

export const DEFAULT_STOP: StopRules = { signal: 'SIGTERM', others: 'signal' };
export const UNIT_PROPERTIES: readonly string[] = [
  'ExecStart',
  'InvocationID',
  'KillMode',
  'KillSignal',
  'LimitNOFILESoft',
  'MainPID',
  'RestartKillSignal',
  'SendSIGKILL',
  'TimeoutStopUSec',
  'WorkingDirectory',
];

/** That of systemd. */
const DEFAULT_TIMEOUT = '90s';
const OTHERS: Readonly<Record<string, StopRules['others']>> = { mixed: 'kill', process: 'leave', none: 'leave' };

/** Returns the lines of `[Service]`, in the order in which they apply, as `systemctl show` would report them. */
export function propertiesFromSettings(settings: readonly (readonly [key: string, value: string])[]): Properties {
  return Object.fromEntries(
    settings.map(([key, value]) => [/^Timeout(?:Stop)?Sec$/.test(key) ? 'TimeoutStopUSec' : key, value]),
  );
}

export function settingsFrom(properties: Properties): UnitSettings {
  const get = (key: string): string => properties[key] ?? '';
  const stop = parseSignal(get('KillSignal')) ?? 'SIGTERM';
  const signal = parseSignal(get('RestartKillSignal')) ?? stop;
  const mayKill = !/^(?:no|false|off|0)$/.test(get('SendSIGKILL'));
  // A start script may have raised the limit before it replaced itself with the wrapper.
  const isDirect = /argv\[\]=\S*rollcall run /.test(get('ExecStart'));
  const others = OTHERS[get('KillMode')] ?? 'signal';
  return {
    signal,
    others: others === 'kill' && !mayKill ? 'leave' : others,
    endings: [...new Set([stop, signal])],
    stopTimeoutMs: mayKill ? parseTimeLimit(get('TimeoutStopUSec') || DEFAULT_TIMEOUT) : Number.POSITIVE_INFINITY,
    directory: /^[-!]?(\/.*)/.exec(get('WorkingDirectory'))?.[1],
    openFiles: (isDirect && Number(get('LimitNOFILESoft'))) || undefined,
  };
}

/** The innermost service in the text of `/proc/self/cgroup`. A user's own systemd runs below `user@UID.service`. */
export function findUnit(cgroups: string): { readonly name: string; readonly isOfUser: boolean } | undefined {
  // A container with cgroup v2 also sees the hierarchies of a host with v1.
  const path = (/^0::(.*\.service.*)/m.exec(cgroups) ?? /^\d+:name=systemd:(.*)/m.exec(cgroups))?.[1] ?? '';
  const services = path.split('/').filter((part) => part.endsWith('.service'));
  const name = services.pop();
  return name === undefined ? undefined : { name, isOfUser: services.some((one) => one.startsWith('user@')) };
}

/** A unit names SIGCONT when only its ExecStop is to stop the program. The wrapper does not run that, so it needs a real signal. */
function parseSignal(text: string): Signal | undefined {
  const known = Object.entries(constants.signals);
  const named = known.find(([name, number]) => [name, name.slice(3), `${number}`].includes(text))?.[0];
  return named === 'SIGCONT' ? undefined : ((named as NodeJS.Signals | undefined) ?? (Number(text) || undefined));
}
