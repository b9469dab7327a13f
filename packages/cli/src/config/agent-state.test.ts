import { RollcallError } from '@rollcall/core/errors';
import { expect, it } from 'vitest';
import { transcript } from '../fixtures/transcript.fixture.ts';
import type { AgentPackage } from '../ports.ts';

/** The directory in which the command looks for the agent. */
async function lookedIn(words: readonly string[], env: Record<string, string> = {}): Promise<string | undefined> {
  let found: string | undefined;
  const look = async (stateDir: string): Promise<never> => {
    found = stateDir;
    throw new RollcallError('agent_not_running');
  };
  const agent: Partial<AgentPackage> = {
    readAgentStatus: look,
    reloadAgent: look,
    probeAgent: look,
    prepareJoin: () => expect.unreachable(),
    resetHostKey: look,
  };
  await transcript(['agent', ...words], { env, parts: { '@rollcall/agent': async () => agent as AgentPackage } });
  return found;
}

it.each(['status', 'probe', 'reload', 'wait', 'metrics'])(
  'agent %s uses --state, else ROLLCALL_STATE, else the default directory',
  async (verb) => {
    expect(await lookedIn([verb, '--state', '/flag'], { ROLLCALL_STATE: '/env' })).toBe('/flag');
    expect(await lookedIn([verb], { ROLLCALL_STATE: '/env' })).toBe('/env');
    expect(await lookedIn([verb])).toBe('/var/lib/rollcall-agent');
  },
);

it('agent reset-host-key requires --state', async () => {
  expect(await lookedIn(['reset-host-key', '--yes'], { ROLLCALL_STATE: '/env' })).toBeUndefined();
  expect(await lookedIn(['reset-host-key', '--yes', '--state', '/flag'])).toBe('/flag');
});
