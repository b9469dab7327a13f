import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import { expect, it } from 'vitest';
import { agentStatus } from '../fixtures/answers.fixture.ts';
import type { Answers } from '../fixtures/fake-operator.fixture.ts';
import { transcript } from '../fixtures/transcript.fixture.ts';
import type { AgentPackage } from '../ports.ts';

const api: DependentRow = {
  secret: 'fleet',
  kind: 'service',
  name: 'api',
  host: 'a',
  pool: null,
  health: 'healthy',
  problem: null,
};
const secret = { name: 'fleet', versions: [] };
const answers: Answers = { previewChange: { dependents: [api, { ...api, host: 'b' }] }, changeParticipants: secret };
const NAMED = '  fleet: service api on a, b\n';
const unassign = ['secret', 'unassign', 'fleet', 'all'];

it.each<[string, object, boolean]>([
  ['secret unassign fleet all', { unassign: { secret: 'fleet', participants: ['all'] } }, true],
  ['secret issuer fleet c', { setIssuer: { secret: 'fleet', host: 'c' } }, true],
  ['secret verifier remove fleet api', { removeVerifier: { secret: 'fleet', name: 'api' } }, true],
  ['host suspend a', { hosts: ['a'] }, true],
  ['host rejoin a', { rejoin: 'a' }, true],
  ['pool add db --add-hosts a', { moveHosts: { pool: 'db', add: ['a'], remove: [] } }, true],
  ['secret destroy fleet --version 1', { endVersion: { secret: 'fleet', version: 1 } }, false],
  ['secret delete fleet', { deleteSecret: 'fleet' }, false],
  ['host remove a', { hosts: ['a'] }, false],
  ['host evict a', { hosts: ['a'] }, false],
  ['pool expire web', { expirePool: 'web' }, false],
  ['pool remove web', { removePool: 'web' }, false],
])('%s names the dependents, and asks once', async (command, body, actsInScript) => {
  const run = async (terminal?: string[], ...flags: string[]): Promise<[questions: number, acted: boolean]> => {
    const { stderr, asked } = await transcript([...command.split(' '), ...flags], {
      answers,
      ...(terminal && { terminal }),
    });
    expect([stderr, asked[0]?.body]).toEqual([expect.stringContaining(NAMED), body]);
    return [stderr.split('[y/N]').length - 1, asked.length > 1];
  };
  expect(await run(['n'])).toEqual([1, false]);
  expect(await run(['y'])).toEqual([1, true]);
  expect(await run([], '--yes')).toEqual([0, true]);
  expect(await run()).toEqual([0, actsInScript]);
});

it('warns a quiet script, and keeps its JSON', async () => {
  expect(await transcript([...unassign, '--json', '--quiet'], { answers })).toMatchObject({
    exit: 0,
    json: secret,
    stderr: expect.stringContaining(NAMED),
  });
});

it.each<[NonNullable<Answers['previewChange']>, RegExp]>([
  [{ dependents: [] }, /^$/],
  [{ refusal: { status: 404, code: 'not_found' } }, /older/],
  [{ refusal: { status: 500, code: 'store_unreadable' } }, /store_unreadable/],
])('asks nothing after the answer %j', async (previewChange, warning) => {
  const { exit, stderr } = await transcript(unassign, { answers: { ...answers, previewChange }, terminal: [] });
  expect([exit, stderr]).toEqual([0, expect.stringMatching(warning)]);
});

it.each([
  [null, false],
  ['service_unreachable', true],
  ['service_probe_unanswered', true],
])('agent leave asks only about a service that answers (problem: %s)', async (problem, hasLeft) => {
  const services = [{ name: 'api', secret: 'fleet', url: 'http://127.0.0.1/', passed: true, reports: true, problem }];
  const agent: Partial<AgentPackage> = {
    readAgentStatus: async () => ({ ...agentStatus, services }),
    leaveFleet: async () => ({ host: 'a' }),
  };
  const parts = { '@rollcall/agent': async () => agent as AgentPackage };
  const { stdout, stderr } = await transcript(['agent', 'leave'], { parts, terminal: ['n'] });
  expect([stdout.includes('has left'), stderr.includes('service api')]).toEqual([hasLeft, !hasLeft]);
});
