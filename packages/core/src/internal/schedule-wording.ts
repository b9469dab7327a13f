export * from '../wording/schedules.ts';
