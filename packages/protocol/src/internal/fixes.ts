export * from '../monitoring/fix.ts';
