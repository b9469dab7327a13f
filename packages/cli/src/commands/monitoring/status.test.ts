import { RollcallError } from '@rollcall/core/errors';
import { type AttentionReason, attentionReasons } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { agentStatus, done, hubStatus, leaked, notReady, ready, switching } from '../../fixtures/answers.fixture.ts';
import type { Answers } from '../../fixtures/fake-operator.fixture.ts';
import { at as fromNow, type Given, systemError, transcript } from '../../fixtures/transcript.fixture.ts';
import type { AgentPackage } from '../../ports.ts';

/** A fleet in which the given number of hosts needs attention for one reason. */
function fleetWith(reason?: AttentionReason, matching = 1): NonNullable<Answers['fleet']> {
  const attention = reason === undefined ? {} : { any: matching, [reason]: matching };
  const certificates = { lifetimeMs: 1, expired: 0, expiring: [] };
  const totals = { hosts: 12, status: {}, liveness: {}, authMethod: {}, attention, certificates };
  const row = {
    status: 'active',
    liveness: 'fresh',
    authMethod: null,
    lastSeenAt: null,
    certificateExpiresAt: null,
    agentVersion: null,
  } as const;
  return ({ path }) => {
    const query = new URLSearchParams(path.split('?')[1]);
    const length = query.get('attention') === reason ? Math.min(matching, Number(query.get('limit'))) : 0;
    const hosts = Array.from({ length }, (_, at) => ({ ...row, id: `web-${at + 1}`, attention: [] }));
    return { time: '2026-03-01T12:00:00Z', hosts, matching, totals };
  };
}

const answers: Answers = {
  fleet: fleetWith(),
  hubStatus: { ...hubStatus, checks: [] },
  readiness: ready,
  listSecrets: { secrets: [] },
  listRotations: { rotations: [switching.rotation, done.rotation] },
  showRotation: switching,
};
const withAgent = (readAgentStatus: AgentPackage['readAgentStatus']): Given => ({
  files: { '/var/lib/rollcall-agent': {} },
  parts: { '@rollcall/agent': async () => ({ readAgentStatus }) as AgentPackage },
});
const healthy = withAgent(async () => ({ ...agentStatus, host: 'web-1', hubReachable: true, problems: [] }));
const stopped = withAgent(() => Promise.reject(new RollcallError('agent_not_running')));
const noSocket = { send: () => Promise.reject(systemError('ENOENT')) };
const noHub = { ...noSocket, env: { ROLLCALL_HUB: '' } };

it('shows the hub, the running rotations and the agent', async () => {
  const { exit, stdout } = await transcript(['status'], { answers, ...healthy });
  expect(exit).toBe(0);
  expect(stdout.trimEnd().split('\n')).toEqual([
    'hub        running on 127.0.0.1:7443, version 0.1.0, 12 hosts',
    'rotations  master 3 → 4 switch, 8 of 12 switched, blocked',
    '           details: `rollcall rotation status master`',
    'agent      running as web-1, last heartbeat 1 min ago',
  ]);
});

it.each<[string, number, Given, object]>([
  ['only a hub', 0, {}, { hub: { state: 'ok' }, agent: { state: 'absent' } }],
  ['only an agent', 0, { ...noHub, ...healthy }, { hub: { state: 'absent' }, agent: { state: 'ok' } }],
  ['neither', 1, noHub, { error: { code: 'hub_unreachable' } }],
  ['a named hub that is down', 1, { ...noSocket, ...healthy }, { hub: { state: 'error' }, agent: { state: 'ok' } }],
  ['a stopped agent', 1, stopped, { hub: { state: 'ok' }, agent: { error: { code: 'agent_not_running' } } }],
  ['an agent problem', 3, withAgent(async () => agentStatus), { agent: { state: 'attention' } }],
  ['a failed check', 3, { answers: { ...answers, hubStatus } }, { hub: { state: 'attention' } }],
  ['a pending key', 3, { answers: { ...answers, readiness: notReady } }, { hub: { pendingPins: 1 } }],
  ['a paused rotation', 3, { answers: { ...answers, showRotation: leaked } }, { rotations: { state: 'attention' } }],
])('with %s exits %d', async (_what, exit, given, json) => {
  expect(await transcript(['status', '--json'], { answers, ...given })).toMatchObject({ exit, json });
  const { stdout } = await transcript(['status'], { answers, ...given });
  expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
});

it.each([
  ['behind', 0],
  ['silent', 3],
] as const)('shows what a %s replica lacks, and exits %d', async (state, exit) => {
  const replicas = [
    { name: 'hub-1', version: '0.2.0', state: 'current' as const, leader: true, lacks: [] },
    { name: 'hub-2', version: '0.2.1', state, leader: false, lacks: ['trust bundle'] },
  ];
  const shown = await transcript(['status'], {
    answers: { ...answers, hubStatus: { ...hubStatus, checks: [], replicas } },
  });
  expect(shown.exit).toBe(exit);
  expect(shown.stdout).toContain('hub-1 (this replica): version 0.2.0, leader, current');
  expect(shown.stdout).toContain(`hub-2: version 0.2.1, ${state}; lacks trust bundle`);
});

it.each(attentionReasons)('names the hosts that need attention because of %s', async (reason) => {
  const { exit, stdout } = await transcript(['status'], { answers: { ...answers, fleet: fleetWith(reason) } });
  expect(stdout).toContain(`${reason}: web-1\n`);
  expect(exit).toBe(reason === 'stale' ? 0 : 3);
});

it('names only a few of many such hosts', async () => {
  const given = { answers: { ...answers, fleet: fleetWith('token_file_problem', 900) } };
  expect((await transcript(['status'], given)).stdout).toContain(
    'token_file_problem: web-1, web-2, web-3 and 897 more',
  );
  expect((await transcript(['status', '--json'], given)).json).toMatchObject({
    hosts: { state: 'attention', attention: { token_file_problem: 900 } },
  });
});

it.each([
  [{}, 0],
  [{ problem: 'create: permission denied' }, 3],
])('shows an issuer with %j', async (problem, exit) => {
  const issuer = { host: 'db-1', kind: 'postgres', reportedAt: '2026-03-01T12:00:00Z', ...problem };
  const listSecrets = { secrets: [{ name: 'app-db', versions: [], issuer }] };
  const shown = await transcript(['status'], { answers: { ...answers, listSecrets } });
  expect(shown).toMatchObject({ exit, stdout: expect.stringContaining('app-db: PostgreSQL on db-1') });
});

it.each([
  ['rejects_token', 'version_rejected', 3],
  ['unreachable', 'service_unreachable', 0],
] as const)('names a service with the fault %s', async (fault, problem, exit) => {
  const first = {
    secret: 'fleet',
    kind: 'service',
    name: 'api',
    host: 'a',
    pool: null,
    health: 'failing',
    problem,
  } as const;
  const secrets = [{ name: 'fleet', versions: [], faults: [{ fault, first, hosts: ['a', 'b'], count: 9 }] }];
  expect(await transcript(['status'], { answers: { ...answers, listSecrets: { secrets } } })).toMatchObject({
    exit,
    stdout: expect.stringContaining('fleet: service api on a, b and 7 more.'),
  });
});

it.each([
  [fromNow(-1_800), true],
  [fromNow(-5_400), false],
])('names a caller that sent a disabled token at %s: %s', async (lastAt, isNamed) => {
  const caller = { version: 1, verifier: 'a/api', address: '10.0.4.7', userAgent: 'report/1', host: null, count: 3 };
  const secrets = [{ name: 'fleet', versions: [], refusedCallers: [{ ...caller, since: lastAt, lastAt }] }];
  const { exit, stdout } = await transcript(['status'], { answers: { ...answers, listSecrets: { secrets } } });
  expect(exit).toBe(0);
  expect(/callers +report\/1 at 10.0.4.7 sent a disabled.*`rollcall secret show fleet`/s.test(stdout)).toBe(isNamed);
});

it('counts a caller of several services once', async () => {
  const row = { version: 1, userAgent: 'report/1', host: null, count: 1, since: fromNow(0), lastAt: fromNow(0) };
  const refusedCallers = ['10.0.4.7', '10.0.4.8'].flatMap((address) =>
    ['a/api', 'b/api'].map((verifier) => ({ ...row, address, verifier })),
  );
  const listSecrets = { secrets: [{ name: 'fleet', versions: [], refusedCallers }] };
  const { stdout } = await transcript(['status'], { answers: { ...answers, listSecrets } });
  expect(stdout).toContain('report/1 at 10.0.4.7 and 1 more sent');
});
