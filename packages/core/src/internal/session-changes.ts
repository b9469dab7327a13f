export * from '../policy/session-changes.ts';
