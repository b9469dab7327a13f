/**
 * Reads who has logged in with each version of an issued credential, such as a database login, and builds the usage
 * report for the hub. `followOrder` calls it in every pass. The hub uses the report for the quiet window, the time for
 * which the old version must be unused before it is disabled.
 *
 * A caller is identified by its address and user agent. The issuer's journal (its state file) keeps each caller's last
 * use of each version, in bounded memory. Uses are ordered by a serial number. A "gap" is a reason why uses may be
 * missing.
 */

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

type RecordedCaller = Journal['callers'][number];

/** Each version has its own list, so that callers of the new version cannot displace those of the old. */
const rule: CallerRule<RecordedCaller> = { keyOf, capacity: 2_000, keep: (callers) => callers.slice(0, 1_500) };

/**
 * Reads the uses since the last call, records them in `journal`, and returns the report. The recorded callers are
 * cleared when `order` (the hub's desired state) specifies a different rotation. The report has the gap
 * `logins_forgotten` if a caller that is still on the old version did not fit. Rejects if the issuer cannot read usage.
 *
 * The caller must store the journal before it sends the report.
 */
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
  // The first reading in a rotation that has no new value yet covers the time before the rotation started.
  const isStarting = journal.rotation !== order.rotation && order.phase === 'planned' && order.request !== null;
  const usedBefore = isStarting ? order.versions.find(({ goal }) => goal === 'working')?.version : undefined;
  if (journal.rotation !== order.rotation)
    Object.assign(journal, { rotation: order.rotation, callers: [], forgotten: [], refusals: undefined });
  const closed = journal.callers.map((caller) => ({ ...caller, open: 0 }));
  const known = Map.groupBy(closed, ({ version }) => version);
  const tables = new Map(versions.map(({ version }) => [version, new CallerList(rule, known.get(version))]));
  // Whether this is the version that the caller used last. A use from before the rotation does not count: the hub
  // learns a job's interval from it, but must not conclude that the caller has stayed on the old version.
  const isLatest = (caller: RecordedCaller) =>
    caller.isEarlier !== true &&
    [...tables.values()].every((table) => (table.get(keyOf(caller))?.serial ?? 0) <= caller.serial);

  const recordUse = (use: Use): void => {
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

  // Keep the recorded callers even if the call fails, because the cursor has already moved past their uses.
  const situation = { isLenient: order.isStrict !== true, phase: order.phase };
  const { delayMs, gaps } = await issuer.usage(versions, journal.cursor, recordUse, situation).finally(() => {
    journal.callers = [...tables.values()].flatMap((table) => table.values()).sort(newestFirst);
  });
  recordUsesRead(order, journal);
  const codes: readonly string[] = gaps.map(({ code }) => code);
  // Start a new session if uses were missed or a gap has closed, so that the quiet window does not include that time.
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

/**
 * Selects up to `room` callers for the report, from a list that is sorted newest first. The newest use has priority,
 * because it determines the quiet window. Next are the callers that an operator may have to fix: those with open
 * connections, and those that last used this version.
 */
function choose(callers: readonly IssuerCaller[], room: number): IssuerCaller[] {
  const rankOf = (one: IssuerCaller) => (one === callers[0] ? 0 : one.open > 0 ? 1 : one.isLatest ? 2 : 3);
  return callers.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, room);
}

/**
 * Replaces control characters with spaces, and truncates the text to `most` bytes. Returns a copy, because a substring
 * would keep a whole chunk of the log in memory.
 */
export function tidy(text: string, most: number = limits.userAgentCharacters): string {
  return Buffer.from(text.replaceAll(/\p{Cc}/gu, ' ')).toString('utf8', 0, most);
}

function keyOf({ address, userAgent }: Pick<Use, 'address' | 'userAgent'>): string {
  return `${address}\n${userAgent}`;
}

function newestFirst(a: RecordedCaller, b: RecordedCaller): number {
  return b.serial - a.serial;
}

/** For each journal, the phase in which the issuer last read all uses. Unknown after a restart of the agent. */
const lastPhases = new WeakMap<Journal, string | null>();

/** Returns whether a login is a host's test of a new version, which must not count as a use by a caller. */
function isHostTest(use: Use, order: IssuerOrder, journal: Journal): boolean {
  if (isNamedTest(use, order)) return true;
  if (use.mayBeTest !== true) return false;
  const tested = versionUnderTest(order, (lastPhases.get(journal) ?? 'accept') === 'accept');
  if (tested === undefined) return false;
  // A host that cannot log in at all is rejected with the old version too, and that is also part of its test.
  const isValid = order.versions.some((one) => one.version === use.version && !hasEnded(one));
  return use.version === tested || (isValid && (use.refused ?? 0) > 0);
}

function recordUsesRead({ phase }: IssuerOrder, journal: Journal): void {
  lastPhases.set(journal, phase);
}
