export * from '../wording/leak.ts';
