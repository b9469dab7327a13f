export * from '../wording/group-blockers.ts';
