/**
 * Selects the audit records on which a rotation's report is based. Creating and verifying a report use this same
 * selection, so neither can omit a record.
 *
 * A "leg" is one pass through the phases. A database rotation has two, and the id of the second ends in `-back`.
 */
import { type LogRecord, numberOf, readRecord, textOf } from './read-record.ts';

/** The changes to a secret that alter what a running rotation waits for. */
const DECISIONS: ReadonlySet<string> = new Set([
  'secret.acceptance_withdrawn',
  'secret.copy_dismissed',
  'secret.dependents_retired',
  'secret.participants_changed',
  'secret.policy_changed',
  'secret.unverified_accepted',
  'secret.verifiers_changed',
]);
const VERSION_CHANGES: ReadonlySet<string> = new Set(['version.enabled', 'version.disabled', 'version.destroyed']);

/** Returns the id of the report that covers a rotation. All passes share one report, under the id of the first pass. */
export function reportIdOf(rotation: string): string {
  return rotation.replace(/-back\d*$/, '');
}

/**
 * Collects the records of one report. Add records in the order of the log. Records from before the rotation's start are
 * not needed, so older archives can be discarded.
 */
export class RecordSelection {
  /** The records of each pass. Each list begins with the `rotation.started` record. */
  readonly legs: [LogRecord, ...LogRecord[]][] = [];
  readonly #id: string;
  #isDeleted = false;

  constructor(rotation: string) {
    this.#id = reportIdOf(rotation);
  }

  /**
   * Adds one line of an audit export, and ignores it if it is not valid JSON. It parses only lines whose action can be
   * relevant, because an export can have millions of lines.
   */
  addLine(line: Uint8Array): void {
    const text = Buffer.from(line.buffer, line.byteOffset, line.length).toString();
    if (!/"action":"(?:rotation|secret|version|audit)\./.test(text)) return;
    try {
      this.add(readRecord(JSON.parse(text)));
    } catch (error) {
      // The hub signs only JSON, so the verification of the export reports this line.
      if (!(error instanceof SyntaxError)) throw error;
    }
  }

  /** Keeps the record if it belongs to the report. Ignores actions that did not succeed, and `rotation.batch`. */
  add(record: LogRecord): void {
    if (record.outcome !== 'done' || record.action === 'rotation.batch') return;
    if (reportIdOf(record.target) === this.#id && 'phase' in record.details) this.#addStep(record);
    else this.#addRelated(record);
  }

  /**
   * Adds a record about the rotation itself to its pass, or starts a pass. A later pass is ignored without the first.
   */
  #addStep(record: LogRecord): void {
    const { action, target } = record;
    const leg = this.legs.find(([start]) => start.target === target);
    const isFirstPassOrFollowsIt = target === this.#id || this.legs.length > 0;
    if (leg !== undefined) leg.push(record);
    else if (action === 'rotation.started' && isFirstPassOrFollowsIt) this.legs.push([record]);
  }

  #addRelated(record: LogRecord): void {
    for (const leg of this.legs)
      if (isAdoptionOf(leg, record) || (!this.#isDeleted && isAboutSecretOf(leg, record))) leg.push(record);
    // After the secret is deleted, records with its name are about a new secret, which starts at version 1 again.
    const secret = this.legs[0]?.[0].details['secret'];
    this.#isDeleted ||= record.action === 'secret.deleted' && record.target === secret;
  }
}

type Leg = readonly [start: LogRecord, ...LogRecord[]];

/**
 * Returns whether the record says that the hub signed a range of records that it did not write itself, and that range
 * includes a record of this pass.
 */
function isAdoptionOf(leg: Leg, { action, details }: LogRecord): boolean {
  const isInRange = ({ seq }: LogRecord): boolean => seq >= numberOf(details['from']) && seq <= numberOf(details['to']);
  return action === 'audit.adopted' && leg.some(isInRange);
}

/**
 * Returns whether a record about the secret belongs to the pass. Changes to the version that the pass retires belong to
 * it at any time. Decisions about the secret, and the start of the next rotation, belong to it only while it runs.
 */
function isAboutSecretOf(leg: Leg, { action, target, details }: LogRecord): boolean {
  const { secret, from, to } = leg[0].details;
  const isNextRotation = action === 'rotation.started';
  if ((isNextRotation ? details['secret'] : target) !== secret) return false;
  const end = findEnd(leg);
  const retired = end?.details['phase'] === 'rolled_back' ? to : from;
  if (VERSION_CHANGES.has(action)) return details['version'] === retired;
  return end === undefined && (DECISIONS.has(action) || isNextRotation);
}

/**
 * Returns the record that ended the pass, or `undefined` if it is still running. A superseded rotation of the master
 * key has no final record of its own, so the start of the next rotation counts as its end.
 */
export function findEnd(leg: readonly LogRecord[]): LogRecord | undefined {
  return sinceReopening(leg).find(({ action, target, details }) =>
    target === leg[0]?.target
      ? ['done', 'rolled_back'].includes(textOf(details['phase']))
      : action === 'rotation.started',
  );
}

/** Whether this record starts the rollback of a rotation that had already disabled its old version. */
export function isReopening({ action, details }: LogRecord): boolean {
  return action === 'rotation.rolled_back' && ['disable', 'done'].includes(textOf(details['out_of']));
}

/** Returns the records from the last such rollback on (see `isReopening`), or all records if there was none. */
export function sinceReopening(records: readonly LogRecord[]): readonly LogRecord[] {
  return records.slice(Math.max(0, records.findLastIndex(isReopening)));
}
