export * from '../wording/pools.ts';
