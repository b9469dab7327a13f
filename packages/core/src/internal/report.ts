/** The report of a rotation, for auditors. */
export { readExportStart } from '../audit/export.ts';
export * from '../report/derive-report.ts';
export { type LogRecord, readRecord } from '../report/read-record.ts';
export * from '../report/render-report.ts';
export type { RotationReport } from '../report/report.ts';
export * from '../report/select-records.ts';
export * from '../report/verify-report.ts';
