export * from '../checks/metrics-text.ts';
