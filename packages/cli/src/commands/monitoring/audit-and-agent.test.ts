import { RollcallError } from '@rollcall/core/errors';
import { describe, expect, it } from 'vitest';
import { agentStatus, auditRecords, PINNED } from '../../fixtures/answers.fixture.ts';
import type { Asked } from '../../fixtures/fake-operator.fixture.ts';
import { transcript } from '../../fixtures/transcript.fixture.ts';
import type { AgentPackage } from '../../ports.ts';

describe('rollcall audit list', () => {
  /** A fake hub that serves `count` records in pages. */
  function log(count: number): {
    answers: { listAudit: (asked: Asked) => { records: ReturnType<typeof auditRecords> } };
  } {
    return {
      answers: {
        listAudit: ({ path }) => {
          const query = new URLSearchParams(path.split('?')[1]);
          const after = Number(query.get('after'));
          return { records: auditRecords(after + 1, Math.max(0, Math.min(Number(query.get('limit')), count - after))) };
        },
      },
    };
  }

  const seqs = (json: unknown) => (json as { records: { seq: number }[] }).records.map((record) => record.seq);

  it('reads all pages', async () => {
    const run = await transcript(['audit', 'list', '--json'], log(1_200));
    expect(seqs(run.json)).toEqual(Array.from({ length: 1_200 }, (_, n) => n + 1));
    expect(run.asked).toHaveLength(3);
  });

  it('stops at --limit, and shows how to continue', async () => {
    const run = await transcript(['audit', 'list', '--after', '10', '--limit', '3', '--json'], log(1_200));
    expect(seqs(run.json)).toEqual([11, 12, 13]);
    expect(run.stderr).toContain('--after 13');
    expect(run.asked).toMatchObject([{ path: '/v1/audit?after=10&limit=3' }]);
  });

  it('sends filters with every page, and converts times and durations to UTC', async () => {
    const words = ['audit', 'list', '--actor', 'ada', '--action', 'pin', '--target', 'agent-7', '--outcome', 'refused'];
    const { asked } = await transcript([...words, '--since', '24h', '--json'], log(600));
    expect(asked).toHaveLength(2);
    for (const { path } of asked) {
      const query = Object.fromEntries(new URLSearchParams(path.split('?')[1]));
      expect(query).toMatchObject({
        actor: 'ada',
        action: 'pin',
        target: 'agent-7',
        outcome: 'refused',
        since: '2026-11-28T12:00:00.000Z',
      });
    }
    const exact = await transcript(['audit', 'list', '--since', '2026-11-01T00:00:00+02:00'], log(1));
    expect(exact.asked[0]?.path).toContain('since=2026-10-31T22%3A00%3A00.000Z');
  });

  it.each([
    [['--since', 'yesterday'], 'malformed_time'],
    [['--action', 'pin taken'], 'usage'],
    [['--outcome', 'perhaps'], 'usage'],
  ])('sends no request for %j', async (words, code) => {
    const run = await transcript(['audit', 'list', ...words, '--json'], log(1));
    expect(run).toMatchObject({ exit: 2, asked: [], json: { error: { code } } });
  });

  it('shows the newest records with --last', async () => {
    expect(seqs((await transcript(['audit', 'list', '--last', '2', '--json'], log(1_001))).json)).toEqual([
      1_000, 1_001,
    ]);
    expect(seqs((await transcript(['audit', 'list', '--last', '5', '--json'], log(2))).json)).toEqual([1, 2]);
  });

  it('does not loop if the hub ignores the cursor', async () => {
    const run = await transcript(['audit', 'list', '--json'], {
      answers: { listAudit: { records: auditRecords(1, 500) } },
    });
    expect(run.asked).toHaveLength(2);
  });

  it('marks unverified actors and escapes control characters', async () => {
    const { stdout } = await transcript(['audit', 'list'], log(2));
    expect(stdout).toMatch(/ 1 +2026-11-29T12:00:01Z +ada\? +pin_approved /);
    expect(stdout).toContain('note=a<1b>[2Jb');
    expect(stdout).toContain('hosts=["a","b"]');
    expect(stdout).toContain('new=9f8e7d6c… ');
    expect(stdout).toContain('self-reported name, not verified');
  });
});

describe('rollcall agent', () => {
  function fakeAgent() {
    const given: unknown[] = [];
    const agent: AgentPackage = {
      runAgentProcess: async (options) => {
        given.push(options);
      },
      readAgentStatus: async (stateDir) => {
        given.push(stateDir);
        return agentStatus;
      },
      examineAgent: () => Promise.reject(new Error('unexpected call')),
      reloadAgent: () => Promise.reject(new Error('unexpected call')),
      probeAgent: () => Promise.reject(new Error('unexpected call')),
      prepareJoin: () => expect.unreachable(),
      resetHostKey: () => Promise.reject(new Error('unexpected call')),
    };
    return { given, parts: { '@rollcall/agent': async () => agent } };
  }

  it('start passes its options to the agent, including --hub but not ROLLCALL_HUB', async () => {
    const { given, parts } = fakeAgent();
    const words = [
      'agent',
      'start',
      '--state',
      '/s',
      '--hub',
      'https://hub:7443',
      '--host',
      'agent-9',
      '--hub-root-file',
      'r',
      '--master-file',
      'm',
      '--incarnation',
      '3',
    ];
    const run = await transcript(words, { parts });
    expect(run).toMatchObject({ exit: 0, stdout: 'The agent has stopped.\n' });
    expect(given).toEqual([
      { stateDir: '/s', hub: ['https://hub:7443'], host: 'agent-9', hubRootFile: 'r', masterFile: 'm', incarnation: 3 },
    ]);
    const joined = fakeAgent();
    await transcript(['agent', 'start', '--state', '/s', '--join', '-', '--log-level', 'debug'], joined);
    expect(joined.given).toEqual([{ stateDir: '/s', join: '-', logLevel: 'debug' }]);
  });

  it('status shows the full fingerprint', async () => {
    const { given, parts } = fakeAgent();
    const { exit, stdout } = await transcript(['agent', 'status', '--state', '/s'], { parts });
    expect(exit).toBe(0);
    expect(given).toEqual(['/s']);
    expect(stdout).toContain(PINNED);
    expect(stdout).toContain('NOT reachable, last response 1 min ago');
    expect(stdout).toContain('pin_contested');
    expect(stdout.split('\n').filter((line) => [...line].length > 80)).toEqual([]);
    expect((await transcript(['agent', 'status', '--state', '/s', '--json'], { parts })).json).toEqual(agentStatus);
  });

  it('start takes an address to listen on', async () => {
    const { given, parts } = fakeAgent();
    await transcript(['agent', 'start', '--state', '/s', '--listen', '0.0.0.0:7444'], { parts });
    expect(given).toEqual([{ stateDir: '/s', listen: '0.0.0.0:7444' }]);
  });

  it.each([
    [{ open: true, address: '0.0.0.0:7444', reason: null }, /open on 0\.0\.0\.0:7444/],
    [{ open: false, address: '0.0.0.0:7444', reason: 'listener_unconfirmed' }, /CLOSED on .*: listener_unconfirmed/],
  ])('status shows tokens by version, and the listener: %j', async (listener, shown) => {
    const tokens = [{ secret: 'api', accepts: [3, 4], sends: 4 }];
    const agent = { readAgentStatus: async () => ({ ...agentStatus, tokens, listener }) } as unknown as AgentPackage;
    const parts = { '@rollcall/agent': async () => agent };
    const { stdout } = await transcript(['agent', 'status', '--state', '/s'], { parts });
    expect(stdout).toContain('api: accepts 3 and 4, sends 4');
    expect(stdout).toMatch(shown);
  });
});

describe('rollcall agent probe', () => {
  const report = {
    secret: 'api',
    revision: 4,
    accepts: [2],
    refuses: [],
    randomRefused: true,
    at: '2026-11-30T03:00:00Z',
  };

  it.each([
    ['nothing is wrong', [{ ...report, passed: true }], 0],
    [
      'one fails',
      [
        { ...report, passed: true },
        { ...report, secret: 'other', accepts: [], passed: false },
      ],
      3,
    ],
    ['a random token is accepted', [{ ...report, randomRefused: false, passed: false }], 3],
    ['there is nothing to probe', [], 3],
  ])('prints the results and sets the exit code when %s', async (_, probes, exit) => {
    const answer = { address: '127.0.0.1:7444', probes };
    const agent = { probeAgent: () => Promise.resolve(answer) } as unknown as AgentPackage;
    const parts = { '@rollcall/agent': async () => agent };
    const run = await transcript(['agent', 'probe', '--state', '/s'], { parts });
    expect(run.exit).toBe(exit);
    expect(run.stdout).toContain('127.0.0.1:7444');
    for (const { secret, passed } of probes)
      expect(run.stdout).toMatch(new RegExp(`${secret}.*${passed ? 'passed' : 'FAILED'}`));
    expect((await transcript(['agent', 'probe', '--state', '/s', '--json'], { parts })).json).toMatchObject(answer);
  });

  it('does not blame the token check of a service that is unreachable', async () => {
    const services = [{ name: 'api', url: 'http://127.0.0.1:1/', probes: [], problem: 'service_unreachable' }];
    const agent = { probeAgent: async () => ({ address: null, probes: [], services }) } as unknown as AgentPackage;
    const run = await transcript(['agent', 'probe', '--state', '/s'], {
      parts: { '@rollcall/agent': async () => agent },
    });
    expect(run.exit).toBe(3);
    expect(run.stderr).toContain('no usable response');
  });
});

describe('rollcall agent wait', () => {
  const web = { name: 'web', secret: 'fleet', path: '/etc/web', version: 1, state: 'reloaded', problem: null };
  const current = { ...web, current: true };
  const missing = { ...web, name: 'api', version: null, state: 'unwritten' };

  // Each row lists the successive answers of the agent. `null`: it is not running.
  it.each([
    ['the agent starts late', [], [null, [web], [current]], 0, 'are current'],
    ['the hub is down', [], [[web]], 0, 'may be out of date: web'],
    ['a file is missing', [], [[current, missing]], 3, 'not written yet'],
    ['another file is missing', ['web'], [[current, missing]], 0, 'are current'],
    ['the name is unknown', ['db'], [[current]], 2, 'no token file with that name'],
    ['the agent never starts', [], [null], 1, 'No agent is running'],
  ])('when %s', async (_, names, answers, exit, text) => {
    const readAgentStatus = async () => {
      const tokenFiles = answers.length > 1 ? answers.shift() : answers[0];
      if (tokenFiles === null) throw new RollcallError('agent_not_running');
      return { ...agentStatus, tokenFiles };
    };
    const parts = { '@rollcall/agent': async () => ({ readAgentStatus }) as unknown as AgentPackage };
    const run = await transcript(['agent', 'wait', ...names, '--state', '/s', '--timeout', '300ms'], { parts });
    expect(run.exit).toBe(exit);
    expect(run.stdout + run.stderr).toContain(text);
  });
});
