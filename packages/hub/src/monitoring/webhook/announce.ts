/** Decides which notices become events: those with a cause that has lasted long enough, and that no event has named. */
import { type Cause, HEALING_HEARTBEATS } from '@rollcall/core/internal/causes';
import type { Basics } from '../../hub.ts';
import { createStopwatch } from '../health/stopwatch.ts';
import { FAULT_KEY } from './fault-notices.ts';
import type { Notice } from './notices.ts';

/** How long a problem that may clear by itself must last, unless its notice has causes. */
const SETTLE_HEARTBEATS = 6;
/** A fault that returns after this time is a new one. */
const HEALED_MS = 3_600_000;
const CAUSE_KEY = 'cause:';
/** Callers and hosts choose the names in these keys, and must not be able to fill the database. */
const KEYS_PER_NOTICE = 100;

/** Returns the new notices. Updates `announced`, which has the time of the last event for each key. */
export type Announce = (notices: readonly Notice[], announced: Map<string, number>, atMs: number) => Notice[];

export function createAnnounce(hub: Pick<Basics, 'clock' | 'settings'>): Announce {
  const present = createStopwatch(hub.clock);
  const absent = createStopwatch(hub.clock);
  return (notices, announced, atMs) => {
    const { heartbeatMs } = hub.settings;
    const listed = notices.map((notice) => ({ notice, causes: listCauses(notice, heartbeatMs) }));
    const all = listed.flatMap(({ causes }) => causes);
    const presentMs = present(all.map(timerOf));
    const keys = new Set(all.map(({ key }) => key));
    const gone = [...announced.keys()].filter((key) => !keys.has(key));
    const absentMs = absent(gone);
    for (const key of gone) if (absentMs(key) >= forgetAfterMs(key, heartbeatMs)) announced.delete(key);

    const news: Notice[] = [];
    for (const { notice, causes } of listed) {
      if (!causes.some((cause) => !announced.has(cause.key) && presentMs(timerOf(cause)) >= cause.afterMs)) continue;
      for (const { key } of causes) announced.set(key, atMs);
      news.push(notice);
    }
    return news;
  };
}

function listCauses({ key, data, mayClear, causes = [] }: Notice, heartbeatMs: number): Cause[] {
  const kept = new Set([...new Set(causes.map((cause) => cause.key))].sort().slice(0, KEYS_PER_NOTICE));
  return [
    ...(key === undefined ? [] : [{ key, afterMs: mayClear ? SETTLE_HEARTBEATS * heartbeatMs : 0 }]),
    ...causes
      .filter((cause) => kept.has(cause.key))
      .map((cause) => ({ ...cause, key: `${CAUSE_KEY}${data['secret']} ${cause.key}` })),
  ];
}

function timerOf({ key, host = '' }: Cause): string {
  return `${host} ${key}`;
}

/** Other keys name something that happens once, such as the end of a rotation. */
function forgetAfterMs(key: string, heartbeatMs: number): number {
  if (key.startsWith(CAUSE_KEY)) return 4 * HEALING_HEARTBEATS * heartbeatMs;
  return key.startsWith(FAULT_KEY) ? HEALED_MS : Infinity;
}
