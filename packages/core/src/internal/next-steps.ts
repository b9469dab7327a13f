export * from '../wording/next-steps.ts';
