/** Keeps the last use of each version by each caller, in bounded memory. */

import { encodeHex } from '@rollcall/core/bytes';
import { CallerList, type CallerRule } from '@rollcall/core/internal/callers';
import { addRefusal } from '@rollcall/core/internal/issuer-refusals';
import { isNamedTest, versionUnderTest } from '@rollcall/core/internal/login-test';
import {
  hasEnded,
  type IssuerCaller,
  type IssuerOrder,
  type IssuerUsage,
  REPORTED_CALLERS,
} from '@rollcall/core/issuers';
import { limits } from '@rollcall/core/limits';
import type { Random } from '@rollcall/core/ports';
import type { Issuer, Use } from './issuer.ts';
import type { Journal } from './journal.ts';

type Seen = Journal['callers'][number];

/** Each version has its own list, so that callers of the new version cannot displace those of the old. */
const rule: CallerRule<Seen> = { keyOf, capacity: 2_000, keep: (callers) => callers.slice(0, 1_500) };

export async function collectUsage(
  {
    issuer,
    journal,
    random,
  }: { readonly issuer: Pick<Issuer, 'usage'>; readonly journal: Journal; readonly random: Random },
  order: IssuerOrder,
  redact: (text: string) => string,
): Promise<IssuerUsage> {
  const versions = order.versions.flatMap(({ version, id, value }) =>
    value === undefined || journal.destroyed.includes(id) ? [] : [{ version, value }],
  );
  // The first reading of a rotation that still lacks its value covers the time before its start.
  const isStarting = journal.rotation !== order.rotation && order.phase === 'planned' && order.request !== null;
  const usedBefore = isStarting ? order.versions.find(({ goal }) => goal === 'working')?.version : undefined;
  if (journal.rotation !== order.rotation)
    Object.assign(journal, { rotation: order.rotation, callers: [], forgotten: [], refusals: undefined });
  const closed = journal.callers.map((caller) => ({ ...caller, open: 0 }));
  const known = Map.groupBy(closed, ({ version }) => version);
  const tables = new Map(versions.map(({ version }) => [version, new CallerList(rule, known.get(version))]));
  // The hub learns the rhythm of a job from an earlier use too, but must not take it for a caller that stayed behind.
  const isLatest = (caller: Seen) =>
    caller.isEarlier !== true &&
    [...tables.values()].every((table) => (table.get(keyOf(caller))?.serial ?? 0) <= caller.serial);

  const note = (use: Use): void => {
    const { version, address, userAgent, open = 0, refused = 0 } = use;
    const table = tables.get(version);
    if (table === undefined || isHostTest(use, order, journal)) return;
    journal.serial += 1;
    const names = table.get(keyOf({ address, userAgent })) ?? {
      address: tidy(redact(address)),
      userAgent: tidy(redact(userAgent)),
    };
    if (refused > 0) {
      const goal = order.versions.find((one) => one.version === version)?.goal;
      const refusal = {
        version,
        address: names.address,
        userAgent: names.userAgent,
        count: refused,
        serial: journal.serial,
      };
      journal.refusals = addRefusal(journal.refusals ?? [], {
        ...refusal,
        isVersionValid: goal === 'working' || goal === 'retiring',
      });
      return;
    }
    const dropped = table.note({
      address: names.address,
      userAgent: names.userAgent,
      version,
      open,
      serial: journal.serial,
      ...(version === usedBefore && open === 0 && { isEarlier: true }),
    });
    if (dropped.some(isLatest) && !journal.forgotten.includes(version))
      journal.forgotten = [...journal.forgotten, version];
  };

  // The cursor has moved even if the call fails.
  const situation = { isLenient: order.isStrict !== true, phase: order.phase };
  const { delayMs, gaps } = await issuer.usage(versions, journal.cursor, note, situation).finally(() => {
    journal.callers = [...tables.values()].flatMap((table) => table.values()).sort(newestFirst);
  });
  recordUsesRead(order, journal);
  const codes: readonly string[] = gaps.map(({ code }) => code);
  // The quiet window must not include the time of a gap that is no longer reported.
  if (journal.cursor.hasMissed === true || journal.gaps.some((code) => !codes.includes(code)))
    journal.session = encodeHex(random(8));
  journal.cursor.hasMissed = false;
  journal.gaps = codes;

  const retiring = order.versions.find(({ goal }) => goal === 'retiring')?.version ?? 0;
  const all = journal.callers.map((caller) => ({ ...caller, isLatest: isLatest(caller) }));
  const room = Math.floor(REPORTED_CALLERS / Math.max(2, versions.length));
  const callers = [...Map.groupBy(all, ({ version }) => version).values()].flatMap((same) => choose(same, room));
  const isLeftOut = (caller: IssuerCaller) =>
    caller.version === retiring && caller.isLatest && !callers.includes(caller);
  const isIncomplete = journal.forgotten.includes(retiring) || all.some(isLeftOut);
  return {
    session: journal.session,
    delayMs,
    callers: callers.sort(newestFirst),
    ...(journal.refusals && { refusals: journal.refusals }),
    gaps: isIncomplete ? [...gaps, { code: 'logins_forgotten' }] : gaps,
  };
}

/** The newest use decides the quiet window. After it come the callers that an operator must fix. */
function choose(callers: readonly IssuerCaller[], room: number): IssuerCaller[] {
  const rankOf = (one: IssuerCaller) => (one === callers[0] ? 0 : one.open > 0 ? 1 : one.isLatest ? 2 : 3);
  return callers.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, room);
}

/** Also copies the text, because a substring would keep a whole piece of the log in memory. */
export function tidy(text: string, most: number = limits.userAgentCharacters): string {
  return Buffer.from(text.replaceAll(/\p{Cc}/gu, ' ')).toString('utf8', 0, most);
}

function keyOf({ address, userAgent }: Pick<Use, 'address' | 'userAgent'>): string {
  return `${address}\n${userAgent}`;
}

function newestFirst(a: Seen, b: Seen): number {
  return b.serial - a.serial;
}

/** The phase in which an issuer last read all uses. Unknown after a restart. */
const lastPhases = new WeakMap<Journal, string | null>();

/** Tells the logins with which hosts test a new version from those of callers. */
function isHostTest(use: Use, order: IssuerOrder, journal: Journal): boolean {
  if (isNamedTest(use, order)) return true;
  if (use.mayBeTest !== true) return false;
  const tested = versionUnderTest(order, (lastPhases.get(journal) ?? 'accept') === 'accept');
  if (tested === undefined) return false;
  // A host that cannot log in is refused with the old version too.
  const isValid = order.versions.some((one) => one.version === use.version && !hasEnded(one));
  return use.version === tested || (isValid && (use.refused ?? 0) > 0);
}

function recordUsesRead({ phase }: IssuerOrder, journal: Journal): void {
  lastPhases.set(journal, phase);
}
