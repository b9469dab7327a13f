/**
 * Reads parsed audit records, from any release, for rotation reports. The readers never throw: a field that is missing
 * or has the wrong type reads as empty, 0 or `null`, and unknown members are dropped.
 */
import type { Bounded, Group, PhaseEvidence, Search, Usage } from './phase-evidence.ts';

type Fields = Readonly<Record<string, unknown>>;

export interface LogRecord {
  readonly seq: number;
  readonly at: string;
  readonly actor: { readonly id: string; readonly kind: string; readonly verified: boolean };
  readonly action: string;
  readonly target: string;
  readonly outcome: string;
  readonly details: Fields;
}

/** Returns a shallow copy of an object, or an empty object for any other value. */
export const fieldsOf = (value: unknown): Fields => (typeof value === 'object' ? { ...value } : {});
/** Returns the value if it is a string, and otherwise `null`. */
export const textOrNull = (value: unknown): string | null => (typeof value === 'string' ? value : null);
/** Returns the value if it is a string, and otherwise the empty string. */
export const textOf = (value: unknown): string => textOrNull(value) ?? '';
/** Returns the items of an array as `textOf` reads them, or an empty array for any other value. */
export const textsOf = (value: unknown): string[] => (Array.isArray(value) ? value.map(textOf) : []);
/** Returns the value if it is a safe integer, and otherwise 0. */
export const numberOf = (value: unknown): number => (Number.isSafeInteger(value) ? Number(value) : 0);

/** Converts a parsed line of the audit log to a `LogRecord`. The members of `details` are not checked. */
export function readRecord(value: unknown): LogRecord {
  const { seq, at, actor, action, target, outcome, details } = fieldsOf(value);
  const { id, kind, verified } = fieldsOf(actor);
  return {
    seq: numberOf(seq),
    at: textOf(at),
    actor: { id: textOf(id), kind: textOf(kind), verified: verified === true },
    action: textOf(action),
    target: textOf(target),
    outcome: textOf(outcome),
    details: fieldsOf(details),
  };
}

/**
 * Returns the evidence that the hub recorded at the end of a phase. Returns `null` if the record has none, because it
 * is from before release 0.4.0, or because its step did not examine the evidence.
 */
export function readEvidence({ details }: LogRecord): PhaseEvidence | null {
  const { version, items, refusals, search, usage, evicted, departed } = fieldsOf(details['evidence']);
  if (!items) return null;
  return {
    version: numberOf(version),
    items: readBounded(items, ({ code, text, at, ...row }) => ({
      ...readDecision(row),
      code: textOf(code),
      text: textOrNull(text),
      at: textOrNull(at),
    })),
    refusals: refusals
      ? readBounded(refusals, ({ result, testedBy, firstAt, lastAt, ...row }) => ({
          ...readGroup(row),
          result: textOf(result),
          testedBy: textOf(testedBy),
          firstAt: textOrNull(firstAt),
          lastAt: textOrNull(lastAt),
        }))
      : null,
    search: search ? readSearch(fieldsOf(search)) : null,
    usage: usage ? readUsage(fieldsOf(usage)) : null,
    evicted: readGroup(evicted),
    departed: readGroup(departed),
  };
}

function readSearch(search: Fields): Search {
  const { hosts, unsearched, incomplete, undescribed, files, processes, skipped, paths, findings } = search;
  return {
    hosts: numberOf(hosts),
    unsearched: readGroup(unsearched),
    unassigned: numberOf(search['unassigned']),
    processesOff: readGroup(search['processesOff']),
    processesLimited: readGroup(search['processesLimited']),
    incomplete: readGroup(incomplete),
    undescribed: numberOf(undescribed),
    files: numberOf(files),
    processes: numberOf(processes),
    skipped: numberOf(skipped),
    paths: readBounded(paths, (row) => ({ path: textOf(row['path']), hosts: numberOf(row['hosts']) })),
    findings: readBounded(findings, (row) => ({ ...readDecision(row), place: textOf(row['place']) })),
  };
}

function readUsage({ quietWindowMs, lastAt, callers }: Fields): Usage {
  return {
    quietWindowMs: numberOf(quietWindowMs),
    lastAt: textOrNull(lastAt),
    callers: readBounded(callers, (row) => ({
      ...readGroup(row),
      address: textOf(row['address']),
      userAgent: textOf(row['userAgent']),
      lastAt: textOrNull(row['lastAt']),
    })),
  };
}

function readDecision({
  state,
  by,
  reason,
  ...row
}: Fields): Group & { state: string; by: string | null; reason: string | null } {
  return { ...readGroup(row), state: textOf(state), by: textOrNull(by), reason: textOrNull(reason) };
}

function readGroup(value: unknown): Group {
  const { names, count } = fieldsOf(value);
  return { names: textsOf(names), count: numberOf(count) };
}

function readBounded<Row>(value: unknown, readRow: (row: Fields) => Row): Bounded<Row> {
  const { rows, omitted } = fieldsOf(value);
  return { rows: Array.isArray(rows) ? rows.map((row) => readRow(fieldsOf(row))) : [], omitted: numberOf(omitted) };
}
