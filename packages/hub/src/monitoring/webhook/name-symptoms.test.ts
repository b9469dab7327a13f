import { expect, it } from 'vitest';
import { nameSymptoms } from './name-symptoms.ts';

it('names the unusual copy first, although it is the second copy of the last host', () => {
  const usual = { code: 'copy_found', place: '/etc/app.env', more: 0 };
  const items = [
    ...['a', 'b'].map((who) => ({ who, code: 'host_offline' })),
    ...['c', 'd'].map((who) => ({ who, ...usual })),
    { who: 'e', ...usual, more: 1, others: [{ place: '/etc/cron.d/job' }] },
  ];
  expect(nameSymptoms(items)).toEqual([
    'e (copy_found) in /etc/cron.d/job',
    'c and 2 more (copy_found) in /etc/app.env',
    'a (host_offline)',
    'b (host_offline)',
  ]);
});

it('names a managed file by its path', () => {
  const item = { who: 'a', code: 'token_file_outdated', tokenFile: 'file-env-8024ccf5' };
  expect(nameSymptoms([{ ...item, path: '/srv/.env' }])).toEqual(['a (token_file_outdated) in /srv/.env']);
});
