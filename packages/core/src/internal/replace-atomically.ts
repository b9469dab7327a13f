export * from '../replace-atomically.ts';
