export * from '../wording/error-hints.ts';
