import { expect, it } from 'vitest';
import { transcript } from '../fixtures/transcript.fixture.ts';
import { describeProgram } from './reference.ts';

it('lists ten commands with their summaries before everything else', async () => {
  const [everyday = '', rest] = (await transcript(['--help'])).stdout.split('Options:');
  expect(everyday.match(/^\S.*:$/gm)).toEqual(['Set up:', 'Rotate:', 'Check:']);
  expect(everyday.match(/^ {2}[a-z -]+ {2}[A-Z]/gm)).toHaveLength(10);
  expect(rest).toMatch(/^All commands:.*^ {2}pin /ms);
  expect((await transcript(['hub', '--help'])).stdout).not.toContain('Set up:');
});

it('shows the common flags of `service connect` first, and hides --force', async () => {
  const { stdout } = await transcript(['service', 'connect', '--help']);
  const [, common = ''] = stdout.split(/^\S.*:$/m);
  expect(common.match(/^ {2}--[a-z-]+/gm)?.join('')).toBe('  --secret  --listen  --check  --dry-run  --yes');
  expect(stdout).toMatch(/^Override a safety check:\n {2}--allow-tracked-file/m);
  expect(stdout).not.toContain('--force');
});

it('puts each visible flag under a heading, if its command has groups', async () => {
  const commands = (await describeProgram()).commands.flatMap((noun) => [noun, ...noun.commands]);
  const grouped = commands.filter(({ options }) => options.some(({ helpGroupHeading }) => helpGroupHeading));
  expect(grouped.map((command) => command.name())).toContain('connect');
  const strays = grouped.flatMap(({ options }) => options.filter((one) => !one.hidden && !one.helpGroupHeading));
  expect(strays.map(({ flags }) => flags)).toEqual([]);
});
