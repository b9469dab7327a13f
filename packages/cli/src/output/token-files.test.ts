/** How `rollcall agent status` shows token files. A problem replaces the file's state. */
import type { AgentStatusAnswer, TokenFileStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { agentStatus } from '../fixtures/answers.fixture.ts';
import { transcript } from '../fixtures/transcript.fixture.ts';
import type { AgentPackage } from '../ports.ts';

const tokenFile: TokenFileStatus = {
  name: 'web',
  secret: 'fleet',
  path: '/etc/web/token',
  version: 4,
  state: 'reloaded',
  problem: null,
};

const shown = (...tokenFiles: TokenFileStatus[]) => shownWith({ tokenFiles });

async function shownWith(status: Partial<AgentStatusAnswer>): Promise<string> {
  const agent = {
    readAgentStatus: async () => ({ ...agentStatus, ...status }),
  } as unknown as AgentPackage;
  const parts = { '@rollcall/agent': async () => agent };
  const run = await transcript(['agent', 'status', '--state', '/s'], { parts });
  return run.stdout.replaceAll(/\s+/g, ' ');
}

it('shows each token file of an agent', async () => {
  const text = await shown(
    tokenFile,
    { ...tokenFile, name: 'mail', version: null, state: 'unwritten' },
    { ...tokenFile, name: 'db', version: null, state: 'drifted', problem: 'token_file_drifted' },
    { ...tokenFile, name: 'api', state: 'unreloaded', path: '/etc/\u001b[2Japi' },
  );
  expect(text).toContain('token file web: fleet version 4, up to date, at /etc/web/token');
  expect(text).toContain('token file mail: fleet, not written yet, at');
  expect(text).toContain('token file db: fleet, token_file_drifted, at');
  expect(text).toContain('token file api: fleet version 4, written, reload pending, at');
  expect(text).not.toContain('\u001b[2J');
});

it('calls nothing up to date, right or wrong before the hub has answered', async () => {
  const service = { name: 'web', secret: 'fleet', url: 'http://127.0.0.1/', reports: true, problem: null };
  const status = { tokenFiles: [tokenFile], services: [true, false].map((passed) => ({ ...service, passed })) };
  expect(await shownWith(status)).toMatch(/up to date.*right tokens.*WRONG tokens/);
  expect(await shownWith({ ...status, lastAnswerAt: null })).toMatch(
    /not confirmed by the hub yet.*matches the agent's unconfirmed state.*differs from the agent's unconfirmed state/,
  );
});

it('measures ages by the clock of the agent', async () => {
  const lastAnswerAt = '2001-01-01T00:00:00.000Z';
  expect(await shownWith({ lastAnswerAt, now: '2001-01-01T00:00:07.000Z' })).toContain('last response 7 s ago');
  expect(await shownWith({ lastAnswerAt })).not.toContain('last response 7 s ago');
});

it('shows nothing if there are no token files', async () => {
  expect(await shown()).not.toContain(' token file ');
});
