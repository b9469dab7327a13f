/** Notices about services, programs and stores whose fault has had time to heal. */
import { type Cause, causesOf } from '@rollcall/core/internal/causes';
import { dependentId } from '@rollcall/core/internal/dependents';
import { type Fault, healingTimeMs } from '@rollcall/core/internal/faults';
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

/** Leaves out what one of the `others` names, and the hosts' own words, which could contain markup. */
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
    const text = `${situation} ${secret}: ${toNames(rows.map(dependentId))}. See \`rollcall secret show ${secret}\`.`;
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
