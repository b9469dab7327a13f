/** The flags that `service connect` refuses before it reads anything on the host. */
import { expect, it } from 'vitest';
import { transcript } from '../../fixtures/transcript.fixture.ts';

const CHECK = ['--check', 'log-in "$SECRET_FILE"'];

const connect = (words: readonly string[], uid = 0) =>
  transcript(['service', 'connect', ...words], { configFiles: { uid } });

it.each([
  ['--check needs a command', ['hostd', '--check', ' ']],
  ['--drop-token-check requires --unwrap', ['hostd', '--drop-token-check']],
  ['--discard-container-data requires a unit', ['/etc/token', '--discard-container-data']],
  ['--force requires the name of exactly one program', ['hostd', 'web', '--force']],
  ['--secondary requires --check', ['hostd', '--secondary', 'OLD']],
  ['--usage-metric requires --check', ['hostd', '--usage-metric', 'hits']],
  ['--set-command requires --check', ['hostd', '--set-command', 'set']],
  ['--set-command needs a command', ['hostd', '--check', 'ping', '--set-command', ' ']],
  [
    'with --secondary, the server accepts both versions',
    ['hostd', '--check', 'ping', '--set-command', 'set', '--secondary', 'OLD'],
  ],
  ['--check requires the name of exactly one program', ['hostd', 'web', ...CHECK]],
  ['--check requires the name of exactly one program', CHECK],
  ['--restart-unit applies only when you connect files without a unit', ['hostd', ...CHECK, '--restart-unit', 'hostd']],
  ['--reload-command applies only when you connect files without a unit', ['hostd', '--reload-command', '/bin/true']],
])('reports "%s" for %j', async (message, words) => {
  expect(await connect(words)).toMatchObject({ exit: 2, stderr: expect.stringContaining(message) });
});

it.each([
  [['hostd', ...CHECK, '--secondary', 'OLD', '--usage-metric', 'hits']],
  [['hostd', ...CHECK, '--reload-command', '/bin/true']],
  [['/etc/token', ...CHECK]],
  [['/etc/token', '--force']],
  [['hostd', '--unwrap', '--drop-token-check']],
  [['hostd', ...CHECK, '--set-command', 'set']],
])('accepts the flags %j, and goes on to read the settings of the agent', async (words) => {
  expect((await connect(words)).stderr).toContain('rollcall agent join');
});

it('lets only root set a check, even for a file that another user may connect', async () => {
  const refusal = /only root can set a check/i;
  expect((await connect(['/etc/token', ...CHECK], 1000)).stderr).toMatch(refusal);
  expect((await connect(['/etc/token'], 1000)).stderr).not.toMatch(refusal);
});
