export * from '../wording/passes.ts';
