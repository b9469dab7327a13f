/** Whether a finished rotation is verified, and the words for it. */
export * from '../report/verification.ts';
export * from '../wording/verification.ts';
