import { expect, it } from 'vitest';
import { logOf } from './survey.ts';

const collector = {
  logging_collector: 'on',
  log_destination: 'stderr',
  data_directory: '/data',
  log_directory: 'log',
  log_filename: 'pg-%a.log',
};

it.each([
  [{ cluster_name: '15/main' }, '/var/log/postgresql/postgresql-15-main.log'],
  [{ cluster_name: '' }, undefined],
  [collector, '/data/log/pg-*.log'],
  [{ ...collector, log_directory: '/logs', log_filename: '%Y-%m-%d_%H%M%S.log' }, '/logs/*.log'],
  [{ ...collector, log_destination: 'jsonlog' }, '/data/log/pg-*.json'],
  [{ ...collector, log_destination: 'csvlog' }, undefined],
  [{ ...collector, data_directory: undefined }, undefined],
])('finds the log for %j', (settings, log) => {
  expect(logOf(settings)).toBe(log);
});
