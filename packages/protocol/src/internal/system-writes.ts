export * from '../adapters/system-writes.ts';
