import { expect, it } from 'vitest';
import { transcript } from '../fixtures/transcript.fixture.ts';

it('lists ten commands with their summaries before everything else', async () => {
  const [everyday = '', rest] = (await transcript(['--help'])).stdout.split('Options:');
  expect(everyday.match(/^\S.*:$/gm)).toEqual(['Set up:', 'Rotate:', 'Check:']);
  expect(everyday.match(/^ {2}[a-z -]+ {2}[A-Z]/gm)).toHaveLength(10);
  expect(rest).toMatch(/^All commands:.*^ {2}pin /ms);
  expect((await transcript(['hub', '--help'])).stdout).not.toContain('Set up:');
});
