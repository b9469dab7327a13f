/** Picks the audit records that a report rests on. Creating and verifying a report use the same rule, so neither can omit one. */
import { type LogRecord, numberOf, readRecord, textOf } from './read-record.ts';

/** Changes of a secret that alter what a running rotation waits for. */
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

/** All legs share one report, under the id of the first. */
export function reportIdOf(rotation: string): string {
  return rotation.replace(/-back\d*$/, '');
}

/** Takes records in the order of the log. It needs none from before the start, so older archives can be discarded. */
export class RecordSelection {
  /** The records of each leg. Each list begins with the start. */
  readonly legs: [LogRecord, ...LogRecord[]][] = [];
  readonly #id: string;
  #isDeleted = false;

  constructor(rotation: string) {
    this.#id = reportIdOf(rotation);
  }

  /** Parses only the lines that can matter, because an export has millions. */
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

  add(record: LogRecord): void {
    if (record.outcome !== 'done' || record.action === 'rotation.batch') return;
    if (reportIdOf(record.target) === this.#id && 'phase' in record.details) this.#addStep(record);
    else this.#addRelated(record);
  }

  /** A record about the rotation itself continues its leg, or starts one. A later leg needs the first. */
  #addStep(record: LogRecord): void {
    const { action, target } = record;
    const leg = this.legs.find(([start]) => start.target === target);
    if (leg !== undefined) leg.push(record);
    else if (action === 'rotation.started' && (target === this.#id || this.legs.length > 0)) this.legs.push([record]);
  }

  #addRelated(record: LogRecord): void {
    for (const leg of this.legs)
      if (isAdoptionOf(leg, record) || (!this.#isDeleted && isAboutSecretOf(leg, record))) leg.push(record);
    // Later records are about a new secret with the same name, which starts at version 1 again.
    const secret = this.legs[0]?.[0].details['secret'];
    this.#isDeleted ||= record.action === 'secret.deleted' && record.target === secret;
  }
}

type Leg = readonly [start: LogRecord, ...LogRecord[]];

/** The hub has signed a range of records that it did not write itself, and the range includes one of this leg. */
function isAdoptionOf(leg: Leg, { action, details }: LogRecord): boolean {
  const isInRange = ({ seq }: LogRecord): boolean => seq >= numberOf(details['from']) && seq <= numberOf(details['to']);
  return action === 'audit.adopted' && leg.some(isInRange);
}

/** What happens to the version that the leg takes out of use, at any time, and what affects the leg while it runs. */
function isAboutSecretOf(leg: Leg, { action, target, details }: LogRecord): boolean {
  const { secret, from, to } = leg[0].details;
  const isNextRotation = action === 'rotation.started';
  if ((isNextRotation ? details['secret'] : target) !== secret) return false;
  const end = findEnd(leg);
  const retired = end?.details['phase'] === 'rolled_back' ? to : from;
  if (VERSION_CHANGES.has(action)) return details['version'] === retired;
  return end === undefined && (DECISIONS.has(action) || isNextRotation);
}

/** A superseded rotation of the master key has no last record. The start of the next rotation ends it. */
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

/** The records from the start of that rollback on, or all records if there was none. */
export function sinceReopening(records: readonly LogRecord[]): readonly LogRecord[] {
  return records.slice(Math.max(0, records.findLastIndex(isReopening)));
}
