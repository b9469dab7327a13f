/** Checks a saved report by deriving it again from a verified export, so that any change or omission shows. */
import { RollcallError } from '../errors.ts';
import { canonicalJson, type JsonValue, parseJson } from '../json.ts';
import { withErrorCode } from '../with-error-code.ts';
import { deriveReport } from './derive-report.ts';
import { fieldsOf, numberOf, textOf } from './read-record.ts';
import { renderReport } from './render-report.ts';
import { REPORT_FORMAT, type RotationReport } from './report.ts';
import { RecordSelection } from './select-records.ts';

export const REPORT_MAX_BYTES = 67_108_864; // 64 MiB

export interface SavedReport {
  readonly form: 'html' | 'json';
  /** JSON is in its canonical form. */
  readonly text: string;
  readonly lastRecord: number;
  /** Add every record of the export before `verifyReport`. */
  readonly selection: RecordSelection;
}

export interface VerifiedReport {
  readonly report: RotationReport;
  /** The actions of the rotation's records that are newer than the report. */
  readonly later: readonly string[];
}

/** `source` has `\n` as its line end. Throws `audit_report_unrecognized`. */
export function parseReport(source: string): SavedReport {
  const text = source
    .trim()
    .split('\n')
    .map((line) => line.trimEnd())
    .join('\n');
  const json = text.startsWith('{') ? withErrorCode('audit_report_unrecognized', () => parseJson(text)) : undefined;
  const meta = /<meta name="rollcall-report" content="(?<format>\S+) (?<rotation>\S+) (?<last>\d+)">/.exec(
    text,
  )?.groups;
  const { format, rotation, lastRecord } = fieldsOf(json ?? { ...meta, lastRecord: Number(meta?.['last']) });
  if (format !== REPORT_FORMAT) throw new RollcallError('audit_report_unrecognized');
  const claims = { lastRecord: numberOf(lastRecord), selection: new RecordSelection(textOf(rotation)) };
  return json === undefined
    ? { form: 'html', text, ...claims }
    : { form: 'json', text: canonicalJson(json), ...claims };
}

/** `log` describes the verified export. Throws `audit_report_uncovered` or `audit_report_differs`. */
export function verifyReport(
  saved: SavedReport,
  log: { readonly trustDomain: string; readonly size: number },
): VerifiedReport {
  const { selection, lastRecord } = saved;
  const report = deriveReport(selection, log.trustDomain, lastRecord);
  if (report === undefined || lastRecord > log.size) {
    const reason = lastRecord > log.size ? `it ends before record ${lastRecord}` : 'it lacks the start of the rotation';
    throw new RollcallError('audit_report_uncovered', { reason });
  }
  // A leg starts in the transaction that ends the previous one, so no true report stops between them.
  const lacksPass = report.legs.length < selection.legs.length && report.legs.at(-1)?.outcome !== 'running';
  const reason = lacksPass ? 'a pass of the rotation is missing' : findDifference(saved, report);
  if (reason !== undefined) throw new RollcallError('audit_report_differs', { reason });
  return { report, later: selection.legs.flat().flatMap(({ seq, action }) => (seq > lastRecord ? action : [])) };
}

function findDifference({ form, text }: SavedReport, report: RotationReport): string | undefined {
  const expected = form === 'json' ? canonicalJson(report as unknown as JsonValue) : renderReport(report).trim();
  if (text === expected) return undefined;
  if (form === 'json') return 'a member was changed, added or removed';
  const lines = expected.split('\n');
  const at = text.split('\n').findIndex((line, index) => line !== lines[index]);
  return at === -1 ? 'its end is missing' : `line ${at + 1} differs`;
}
