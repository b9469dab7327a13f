/** The summaries of secrets. */
export type { SecretSummary, SummariesQuery } from '../secrets/summaries.ts';
