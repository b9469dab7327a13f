/** Notices about services, programs and stores that have a fault. */

import { type Cause, causesOf } from '@rollcall/core/internal/causes';
import { dependentId } from '@rollcall/core/internal/dependents';
import { type Fault, healingTimeMs } from '@rollcall/core/internal/faults';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { mayStillReturn } from '@rollcall/core/internal/restarts';
import { isRehearsal, isRunning, serviceId } from '@rollcall/core/rotation';
import type { HostInstance } from '../../fleet/restarts/instances.ts';
import type { Using } from '../../hub.ts';
import type { TimedFault } from '../health/watch-faults.ts';
import { LISTED_ITEMS, type Notice, toNames } from './notices.ts';

export const FAULT_KEY = 'fault:';

/** Hosts choose the names of their services, and must not be able to fill the outbox. */
export const NOTICES_PER_ROUND = 20;

/** Issuers have their own notices. A scale-in can leave a vanished service, so only a rotation announces that. */
const situations: Readonly<Partial<Record<Fault, string>>> = {
  rejects_token: 'A service rejects the current version of',
  accepts_any: 'A service accepts any token in place of',
  accepts_disabled: 'A service accepts a disabled version of',
  orphaned: 'No agent updates a store of',
  token_file: 'An agent cannot update a program or store with',
  unreachable: 'An agent cannot probe a service that checks',
};

/** Faults that have had time to heal. Leaves out what one of the `others` names, and the hosts' own words, which could contain markup. */
export function describeFaults(
  faults: readonly TimedFault[],
  others: readonly Notice[],
  isUnattended: (secret: string) => boolean,
): Notice[] {
  const named = new Set(others.flatMap(({ data, waitsFor = [] }) => waitsFor.map((who) => `${data['secret']} ${who}`)));
  const isNamed = (row: TimedFault): boolean =>
    named.has(`${row.secret} ${dependentId(row)}`) ||
    (row.fault === 'token_file' && named.has(`${row.secret} ${row.host}`));
  const due = faults.filter((row) => row.lastedMs >= healingTimeMs(row.fault) && !isNamed(row));
  const notices = [...Map.groupBy(due, keyOf)].flatMap(([key, rows]): Notice[] => {
    const [first] = rows;
    const situation = first && situations[first.fault];
    if (first === undefined || situation === undefined) return [];
    const { secret, fault } = first;
    const items = rows.slice(0, LISTED_ITEMS).map((row) => ({ who: dependentId(row), code: row.problem }));
    const text = `${situation} ${secret}: ${toNames(rows.map(dependentId))}. See ${citeCommand('secret show', secret)}.`;
    const identity = isUnattended(secret)
      ? { causes: rows.flatMap((row) => causesOf({ who: dependentId(row), code: row.problem ?? fault }, 0)) }
      : { key };
    return [toFaultNotice(identity, text, { secret, fault, count: rows.length, items })];
  });
  return notices.slice(0, NOTICES_PER_ROUND);
}

export function toFaultNotice(
  identity: { readonly key: string } | { readonly causes: readonly Cause[] },
  text: string,
  data: { secret: string; fault: Fault; count: number; items: readonly { who: string; code: string | null }[] },
): Notice {
  return { ...identity, type: 'dependent.unhealthy', text, data };
}

/** One service on many hosts is one fault. So are token files, which fail together when a disk is full or a store is down. */
function keyOf({ secret, fault, name }: TimedFault): string {
  return `${FAULT_KEY}${secret} ${fault}${fault === 'token_file' ? '' : ` ${name}`}`;
}

/** Notices about programs that did not come back from a restart, in every phase and rehearsal. */
export function describeFailedRestarts({ restartTurns, clock }: Using<'evidence'>): Notice[] {
  const due = restartTurns.listFailed().filter((instance) => !mayStillReturn(instance, clock.now()));
  return due.slice(0, NOTICES_PER_ROUND).map(toRestartNotice);
}

function toRestartNotice(instance: HostInstance): Notice {
  const { host, id, service, cause = '', keys, tokenFiles, secrets } = instance;
  // The host has chosen the words of the cause, so only the number is repeated.
  const [, status] = /status (\d{1,3})\b/.exec(cause) ?? [];
  const exitStatus = status === undefined ? undefined : Number(status);
  const text = `The service ${toNames([serviceId(host, service)])} ${describeFailure(instance, exitStatus)} Rollcall does not restart any other instance. See the program's log, and ${citeCommand('host show', host)}.`;
  const item = { who: host, code: 'run_restart_failed', address: undefined, userAgent: undefined };
  const items = [{ ...item, tokenFile: tokenFiles[0], service, exitStatus }];
  const key = `${FAULT_KEY}restart ${host} ${id}`;
  const rotation = secrets.map((one) => one.rotation).find((one) => one && isRunning(one) && !isRehearsal(one));
  if (rotation === undefined) {
    const [secret = ''] = keys[0]?.split(' ') ?? [];
    return toFaultNotice({ key }, text, { secret, fault: 'token_file', count: 1, items });
  }
  const { secret, phase, from, to } = rotation;
  const data = { secret, rotation: rotation.id, phase, from, to, reason: 'blocked' as const, count: 1, items };
  return { key, type: 'rotation.needs_operator', text, data };
}

function describeFailure({ state, cause = '' }: HostInstance, exitStatus: number | undefined): string {
  const how = (what: string): string => (exitStatus === undefined ? '' : `: ${what} exited with status ${exitStatus}`);
  if (cause.startsWith('drain_command')) return `could not be drained for a restart${how('the command')}.`;
  const what = cause.startsWith('restart_command') ? 'the command' : 'it';
  return `did not become healthy after a restart${how(what)}.${state === 'lost' ? ' It is not running.' : ''}`;
}
