/**
 * Derives the report of a rotation from audit records alone, for `rotation report` and for the offline verification of
 * a report. Verification derives the report again and compares it, so the same records must always give the same result
 * (see `report.ts`).
 *
 * A `Leg` is one pass through the phases. A database rotation has two: the first moves programs to a temporary login,
 * and the second moves them back. A "step" is a record that ended a phase.
 */
import { findGaps } from './find-gaps.ts';
import { type ItemRow, joinAlike } from './phase-evidence.ts';
import { type LogRecord, numberOf, readEvidence, textOf, textOrNull, textsOf } from './read-record.ts';
import { type Act, type Leg, REPORT_FORMAT, type Risk, type RotationReport } from './report.ts';
import { findEnd, type RecordSelection, sinceReopening } from './select-records.ts';

const STEPS: ReadonlySet<string> = new Set(['rotation.advanced', 'rotation.rolled_back', 'rotation.superseded']);
/** The actions that are not listed as events, because other sections of the report show them. */
const NO_EVENTS: ReadonlySet<string> = new Set([...STEPS, 'rotation.excluded', 'rotation.refusal_seen']);

/**
 * Returns the report from the selected records up to and including the sequence number `upTo`. Returns `undefined` if
 * those records do not include the start of the rotation.
 */
export function deriveReport(
  selection: RecordSelection,
  trustDomain: string,
  upTo: number = Infinity,
): RotationReport | undefined {
  const legs = selection.legs.map((leg) => leg.filter(({ seq }) => seq <= upTo));
  const all = legs.flat().sort((a, b) => a.seq - b.seq);
  const first = all[0];
  const last = all.at(-1);
  if (first === undefined || last === undefined) return undefined;
  return {
    format: REPORT_FORMAT,
    trustDomain,
    rotation: first.target,
    secret: textOf(first.details['secret']),
    firstRecord: first.seq,
    lastRecord: last.seq,
    asOf: last.at,
    legs: legs.flatMap((records) => (records[0] === undefined ? [] : derivePass(records[0], records))),
  };
}

/** Derives one pass from its records, which include related records about the secret. `start` is the first of them. */
function derivePass(start: LogRecord, records: readonly LogRecord[]): Leg {
  const rotationRecords = records.filter(({ target }) => target === start.target);
  const steps = rotationRecords.filter(({ action }) => STEPS.has(action));
  const end = findEnd(records);
  // There can be a second start: a rotation after a leak takes over a rotation that is still waiting for its value.
  const { details } = rotationRecords.findLast(({ action }) => action === 'rotation.started') ?? start;
  const departed = steps.map(readEvidence).findLast((one) => one !== null)?.departed;
  const facts = {
    id: start.target,
    kind: kindOf(textOf(details['secret'])),
    from: numberOf(details['from']),
    to: numberOf(details['to']),
    reason: textOf(details['reason']),
    outcome: outcomeOf(end),
    started: { ...actOf(start), cause: causeOf(start) },
    endedAt: end?.at ?? null,
    deadline: rotationRecords.flatMap(deadlineOf).at(-1) ?? null,
    phases: rotationRecords
      .filter((record, at) => record.action !== 'rotation.refusal_seen' && (at === 0 || 'out_of' in record.details))
      .map((record) => ({ ...actOf(record), phase: textOf(record.details['phase']), because: becauseOf(record) })),
    // A rollback that re-enables the old version invalidates the earlier evidence that it was out of use.
    usage: findUsage(sinceReopening(steps)),
    refusals: findRefusals(sinceReopening(rotationRecords)),
    search: findSearch(sinceReopening(steps)),
    risks: listRisks(steps),
    exclusions: listExclusions(rotationRecords),
    ...(departed !== undefined && departed.count > 0 && { departed }),
    events: records.filter((one) => one !== start && !NO_EVENTS.has(one.action)).map(toEvent),
  };
  return { ...facts, notProven: findGaps(facts, steps) };
}

function actOf({ seq, at, actor }: LogRecord): Act {
  return { record: seq, at, by: actor };
}

function kindOf(secret: string): Leg['kind'] {
  if (secret === 'master') return 'master_key';
  if (secret === 'authority') return 'authority';
  return secret.includes(':') ? 'auth_method' : 'secret';
}

function outcomeOf(end: LogRecord | undefined): Leg['outcome'] {
  if (end === undefined) return 'running';
  if (end.action === 'rotation.started' || end.action === 'rotation.superseded') return 'superseded';
  return end.details['phase'] === 'done' ? 'completed' : 'canceled';
}

/** Returns what started the pass. The hub starts a planned rotation only for a schedule, or as a second pass. */
function causeOf({ actor, details }: LogRecord): Leg['started']['cause'] {
  if (actor.kind !== 'hub') return 'operator';
  if ('follows' in details) return 'first_leg';
  return details['reason'] === 'planned' ? 'schedule' : 'hub';
}

function deadlineOf({ details: { recordedDeadline, deadline, verifyUntil, until } }: LogRecord): string | never[] {
  return textOrNull(recordedDeadline ?? deadline ?? verifyUntil ?? until) ?? [];
}

/** Returns why a phase began. A cancellation's reason gets a prefix, so that it cannot be mistaken for a hub code. */
function becauseOf({ action, details: { because } }: LogRecord): string {
  if (action === 'rotation.rolled_back') return `Canceled: ${textOf(because)}`;
  return textOrNull(because) ?? action.replace('rotation.', '');
}

function toEvent(record: LogRecord): Leg['events'][number] {
  const { secret: _secret, phase: _phase, from: _from, to: _to, ...details } = record.details;
  const isStart = record.action === 'rotation.started';
  return { ...actOf(record), action: record.action, details: isStart ? { id: record.target, ...details } : details };
}

/**
 * Returns the latest recorded tests of whether verifiers refuse the retired version, or `null` if there are none. A
 * verifier's first `rotation.refusal_seen` record, if it has one, supplies the time of its refusal.
 */
function findRefusals(rotationRecords: readonly LogRecord[]): Leg['refusals'] {
  const evidence = rotationRecords.map(readEvidence).findLast((one) => one?.refusals);
  if (!evidence?.refusals) return null;
  const seen = rotationRecords.filter(({ action }) => action === 'rotation.refusal_seen');
  const rows = evidence.refusals.rows.map((row) => {
    const first = row.result === 'refused' && seen.find(({ details }) => details['verifier'] === row.names[0]);
    return first ? { ...row, firstAt: first.at, lastAt: first.at } : row;
  });
  return { version: evidence.version, rows, omitted: evidence.refusals.omitted };
}

function findUsage(steps: readonly LogRecord[]): Leg['usage'] {
  for (const step of steps.toReversed()) {
    const evidence = readEvidence(step);
    if (evidence?.usage) return { version: evidence.version, at: step.at, ...evidence.usage };
  }
  return null;
}

function findSearch(steps: readonly LogRecord[]): Leg['search'] {
  for (const step of steps.toReversed()) {
    const evidence = readEvidence(step);
    if (evidence?.search) return { version: evidence.version, at: step.at, ...evidence.search };
  }
  return null;
}

/** Lists the risks with which phases ended. An identical item in several phases becomes one row. */
function listRisks(steps: readonly LogRecord[]): Risk[] {
  const all = steps.flatMap((step) => itemsOf(step).map((item) => ({ item, phase: textOf(step.details['out_of']) })));
  return [...Map.groupBy(all, ({ item }) => JSON.stringify(item)).values()].map((alike) => ({
    ...(alike[0]?.item as ItemRow),
    phases: [...new Set(alike.map(({ phase }) => phase))],
  }));
}

/** Returns the unverified items and blockers that a step passed. An operator who ends a phase confirms its items. */
function itemsOf(step: LogRecord): readonly ItemRow[] {
  const { action, actor, at, details } = step;
  const items = readEvidence(step)?.items.rows ?? itemsOfEarlierRelease(step);
  // A rollback or a takeover does not pass the items that were still open, so only accepted items count.
  if (action !== 'rotation.advanced') return items.filter(({ state }) => state.startsWith('accepted'));
  if (actor.kind !== 'operator' || details['because'] !== 'unverified') return items;
  return items.map((item) => (item.state === 'unverified' ? { ...item, state: 'confirmed', by: actor.id, at } : item));
}

/** Reads the items from a record of an earlier release, which contains only lists of strings of the form `CODE WHO`. */
function itemsOfEarlierRelease({ details }: LogRecord): ItemRow[] {
  return joinAlike(
    ['accepted', 'warned', 'unverified'].flatMap((state) =>
      textsOf(details[state]).map((item) => {
        const [code = '', ...who] = item.split(' ');
        return { who: who.join(' '), code, text: null, state, by: null, reason: null, at: null };
      }),
    ),
  );
}

/**
 * Lists who excluded which participants. Most records repeat all earlier exclusions in `excluded`, so a name there is
 * attributed to the first record that contains it.
 */
function listExclusions(rotationRecords: readonly LogRecord[]): Leg['exclusions'] {
  const known = new Set<string>();
  return rotationRecords.flatMap((record) => {
    const { exclude, excluded, because } = record.details;
    const names = [...textsOf(exclude), ...textsOf(excluded).filter((name) => !known.has(name))];
    for (const name of names) known.add(name);
    return names.length === 0 ? [] : { ...actOf(record), names, reason: textOrNull(because) };
  });
}
