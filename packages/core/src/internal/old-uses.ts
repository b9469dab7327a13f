export * from '../dependents/old-uses.ts';
