import type { RotationStatus } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { done, LONG_ID, leaked, switching, unblocked } from '../../fixtures/answers.fixture.ts';
import type { Answer } from '../../fixtures/fake-operator.fixture.ts';
import { at, type Transcript, transcript } from '../../fixtures/transcript.fixture.ts';

/** Returns the responses in order, then repeats the last one. */
function inTurn(...answers: Answer<'showRotation'>[]): () => Answer<'showRotation'> {
  let turn = 0;
  return () => answers[Math.min(turn++, answers.length - 1)] ?? 'drop';
}

function inPhase(phase: RotationStatus['rotation']['phase'], proven = 8): RotationStatus {
  return { ...unblocked, rotation: { ...unblocked.rotation, phase }, progress: { ...unblocked.progress, proven } };
}

describe('rollcall rotation start', () => {
  it.each([true, false])('says why --auto all will stop (self-reported: %s)', async (isSelfReported) => {
    const unverified = isSelfReported ? [] : [{ who: 'api', code: 'no_service', since: at(0) }];
    const willStop = { phase: 'observe' as const, unverified, isSelfReported };
    const answers = { startRotation: { ...unblocked, willStop } };
    const { stderr } = await transcript(['rotation', 'start', 'api', '--auto', 'all'], { answers });
    expect(/must end the observe phase.*probes/s.test(stderr)).toBe(isSelfReported);
    expect(stderr.includes('unverified')).toBe(!isSelfReported);
  });

  it('names the hosts that have not reported since a restore', async () => {
    const words = ['rotation', 'start', 'fleet', '--reason', 'leak', '--deadline', '1h'];
    const answers = { listVerifiers: { verifiers: [] }, startRotation: { ...leaked, unreported: ['a', 'b', 'c'] } };
    const run = await transcript(words, { answers, env: { COLUMNS: '120' } });
    expect(run).toMatchObject({ exit: 0, stdout: expect.stringContaining('was restored: a, b, c') });
  });

  it('sends the options, with times in UTC', async () => {
    const words = [
      'rotation',
      'start',
      'master',
      '--reason',
      'leak',
      '--deadline',
      '2h',
      '--exclude',
      'agent-9',
      'agent-12',
    ];
    const { asked } = await transcript(words, { answers: { startRotation: leaked } });
    expect(asked[0]?.body).toEqual({
      secret: 'master',
      reason: 'leak',
      deadline: at(7_200),
      exclude: ['agent-9', 'agent-12'],
    });
  });

  it('reports the rotation that it superseded, if any', async () => {
    for (const given of [switching, leaked]) {
      const startRotation = { ...given, superseded: 'r-0123456789ab' };
      const run = await transcript(['rotation', 'start', 'master'], { answers: { startRotation } });
      expect(run.stdout).toMatch(
        /^This rotation supersedes the unfinished rotation r-0123456789ab of master\.\n\nmaster 3/,
      );
      const bare = await transcript(['rotation', 'start', 'master'], { answers: { startRotation: given } });
      expect(bare.stdout).toMatch(/^master 3/);
    }
    const startRotation = { ...switching, superseded: 'r-0123456789ab' };
    const { json } = await transcript(['rotation', 'start', 'master', '--json'], { answers: { startRotation } });
    expect(json).toMatchObject({ superseded: 'r-0123456789ab', rotation: { id: switching.rotation.id } });
  });

  it('shows what an attacker can still do after a leak, and until when', async () => {
    const { stdout } = await transcript(['rotation', 'start', 'master', '--reason', 'leak'], {
      answers: { startRotation: leaked },
    });
    const text = stdout.replace(/\s+/g, ' ');
    expect(text).toContain(
      'Until 2026-12-05T12:00:00Z (in 6 d) an attacker with master version 3 can: - send commands to hosts',
    );
    expect(text).toMatch(/can:.*commands.*heartbeats.*your own programs use An attacker cannot:/);
    expect(text.match(/your own programs/g)).toHaveLength(1);
    expect(text).not.toMatch(/terminal|sign-on|session/);
    expect(text).toMatch(
      /cannot: - derive any key from version 4.*replace the pinned key.*certificate.*may: - own a host key that was pinned on first use and is not confirmed/,
    );
  });

  it('includes the attacker’s capabilities in --json', async () => {
    const { json } = await transcript(['rotation', 'start', 'master', '--reason', 'leak', '--json'], {
      answers: { startRotation: leaked },
    });
    const { attacker } = json as { attacker: { act: string; verdict: string; untilMs: number | null }[] };
    expect(attacker).toContainEqual(
      expect.objectContaining({ act: 'heartbeat', verdict: 'can', untilMs: Date.parse(at(6 * 86_400)) }),
    );
    expect(attacker).toContainEqual(expect.objectContaining({ act: 'replace_pin', verdict: 'cannot', untilMs: null }));
  });

  it('does not mention an attacker in a planned rotation', async () => {
    const { stdout } = await transcript(['rotation', 'start', 'master'], { answers: { startRotation: switching } });
    expect(stdout).not.toContain('attacker');
  });

  it('exits 3 and lists the hosts without a pin', async () => {
    const refusal = {
      status: 409,
      code: 'hosts_without_pin',
      title: 'Hosts have no pin.',
      details: { hosts: ['agent-1', 'agent-2'] },
    };
    const run = await transcript(['rotation', 'start', 'master'], { answers: { startRotation: { refusal } } });
    expect(run).toMatchObject({ exit: 3, stdout: 'Hosts have no pin.\n  hosts  agent-1, agent-2\n' });
    expect(run.stderr).toContain('hosts_without_pin: Hosts have no pin.');
  });
});

describe('rollcall rotation status', () => {
  it('shows the phases, the blockers and what to do', async () => {
    const { stdout, asked } = await transcript(['rotation', 'status', 'master', '--verbose'], {
      answers: { showRotation: switching },
    });
    expect(asked[0]?.path).toBe('/v1/rotations/master');
    expect(stdout).toContain('master 3 → 4: switch is blocked; 8 of 12 hosts switched.\n');
    expect(stdout).toContain('planned → accept → [switch] → observe → disable → done');
    expect(stdout).toContain('8 of 12 hosts switched (9 told to switch); 12 verifiers accept\n               both');
    expect(stdout).toMatch(/To decide:\n.*rotation exclude.*Waiting for:\n.*Wait a few heartbeats/s);
    expect(stdout).toContain(
      `  ${LONG_ID}\n    The hub is waiting for a heartbeat from this host. Last seen: 3 d ago.\n`,
    );
    expect(stdout).toContain(
      '`rollcall rotation exclude master build-runner-eu-1b-rack42-unit07 \\\n      --reason TEXT`',
    );
    expect(stdout.match(/The host has not used version 4 yet/g)).toHaveLength(1);
    expect(stdout).toContain('(see --json)');
  });

  it.each([
    ['all', false, true],
    ['all', true, false],
    ['to_disable', false, false],
  ] as const)('with --auto %s and advancing %s, explains a wait: %s', async (auto, advancesAutomatically, explains) => {
    const rotation = { ...unblocked.rotation, secret: 'api', terms: { auto, batch: 1, deadline: null } };
    const answers = { showRotation: { ...unblocked, rotation, advancesAutomatically } };
    const { stdout } = await transcript(['rotation', 'status', 'api'], { answers });
    expect(stdout).toContain('has no blockers');
    expect(stdout.includes('waits for you or for a deadline')).toBe(explains);
  });

  it('shows the outlook of the hub, whatever the other fields suggest', async () => {
    const answers = { showRotation: { ...unblocked, outlook: 'automatic' as const } };
    expect((await transcript(['rotation', 'status', 'master'], { answers })).stdout).toContain('continues by itself');
  });

  it('shows the next step for unblocked and paused rotations, and none for finished ones', async () => {
    expect(
      (await transcript(['rotation', 'status', 'master'], { answers: { showRotation: unblocked } })).stdout,
    ).toMatch(/has no blockers.*Continue:\n {2}rollcall rotation advance master --from switch\n/s);
    const automatic = { answers: { showRotation: { ...unblocked, advancesAutomatically: true } } };
    const { stdout } = await transcript(['rotation', 'status', 'master'], automatic);
    expect(stdout).toMatch(/has no blockers.*The hub continues by itself/s);
    expect(stdout).not.toContain('rotation advance');
    const paused = { ...unblocked, rotation: { ...unblocked.rotation, pausedBecause: { reason: 'lunch' } } };
    const held = (await transcript(['rotation', 'status', 'master'], { answers: { showRotation: paused } })).stdout;
    expect(held).toContain('`rollcall rotation resume master`');
    expect(held).not.toContain('rotation advance');
    const ended = (await transcript(['rotation', 'status', 'rot-1', '--verbose'], { answers: { showRotation: done } }))
      .stdout;
    // The hub drops the counts when a rotation ends. Zeros would suggest that no host switched.
    expect(ended).not.toMatch(/progress|old usage/);
    expect(
      (await transcript(['rotation', 'status', 'master', '--verbose'], { answers: { showRotation: switching } }))
        .stdout,
    ).toMatch(/progress.*old usage/s);
    expect(ended).toContain('expired at 2026-11-29T11:59:55Z (5 s ago)');
    expect(ended).not.toContain('blocker');
  });

  it('lists the hosts that the deadline locks out, even after the rotation is done', async () => {
    const shown = async (showRotation: RotationStatus, ...words: string[]) =>
      (await transcript(['rotation', ...words], { answers: { showRotation } })).stdout;
    expect(await shown({ ...switching, wouldCutOff: ['web-1', 'web-2'] }, 'status', 'master')).toMatch(
      /will lock out +web-1, web-2\n/,
    );
    const lockedOut = { ...done, cutOff: ['web-1', 'web-2'] };
    for (const verb of ['status', 'watch']) {
      const text = await shown(lockedOut, verb, 'master');
      expect(text).toContain('master 3 → 4: done, 2 hosts missed the deadline\n');
      expect(text).toMatch(/missed deadline +web-1, web-2\n/);
      expect(text).toContain('agents recover when they reconnect');
      expect(JSON.parse(await shown(lockedOut, verb, 'master', '--json'))).toMatchObject({
        cutOff: ['web-1', 'web-2'],
      });
    }
    // Control: no host was locked out.
    expect(await shown(done, 'status', 'master')).toContain('master 3 → 4: done\n');
    expect(await shown(done, 'status', 'master')).not.toContain('missed');
  });

  it('shows a disabled token as no longer accepted, even before its deadline', async () => {
    const terms = { auto: 'off' as const, batch: 1, deadline: at(3_600) };
    const shown = async (phase: RotationStatus['rotation']['phase']) => {
      const rotation = { ...switching.rotation, secret: 'shared-token', terms, phase };
      const showRotation = { ...unblocked, rotation, verifyUntil: at(3_600) };
      return (await transcript(['rotation', 'status', 'shared-token'], { answers: { showRotation } })).stdout;
    };
    expect(await shown('observe')).toContain('3 is accepted until 2026-11-29T13:00:00Z (in 1 h)');
    for (const phase of ['disable', 'done'] as const) {
      const text = await shown(phase);
      expect(text).toContain('3 is no longer accepted');
      expect(text).not.toContain('accepted until');
    }
  });

  it('marks only unauthenticated host names as unverified', async () => {
    const seen = {
      address: '10.0.0.7',
      at: at(-5),
      userAgent: 'cron/1',
      route: '/v1/whoami',
      verifier: 'replica:local',
    };
    const sources = [
      { ...seen, host: 'agent-7', proven: true },
      { ...seen, host: 'agent-8' },
      { ...seen, host: null },
    ];
    const showRotation = { ...switching, oldUses: { ...switching.oldUses, sources } };
    const { stdout } = await transcript(['rotation', 'status', 'master', '--verbose'], { answers: { showRotation } });
    expect(stdout).toContain(' agent-7 from 10.0.0.7 to the hub');
    expect(stdout).toContain(' agent-8 (unverified) from 10.0.0.7');
    expect(stdout).toContain(' cron/1 from 10.0.0.7');
  });
});

describe('rollcall rotation advance before disable', () => {
  const caller = { host: null, address: '10.0.4.7', userAgent: 'nightly/1', verifier: 'web-1/api', at: at(-60) };
  const free: RotationStatus = {
    ...unblocked,
    rotation: { ...unblocked.rotation, secret: 'fleet', phase: 'observe' },
    callersBehind: [caller],
  };
  const advance = (showRotation: RotationStatus, words: readonly string[] = [], terminal?: readonly string[]) =>
    transcript(['rotation', 'advance', 'fleet', ...words], {
      answers: { showRotation, advanceRotation: free },
      ...(terminal === undefined ? {} : { terminal }),
    });
  const isDone = ({ asked }: Transcript) => asked.some(({ path }) => path.endsWith('/advance'));

  it('lists callers that have not switched, and asks for confirmation', async () => {
    const refused = await advance(free, [], ['n']);
    expect([refused.exit, isDone(refused)]).toEqual([1, false]);
    expect(refused.stderr).toMatch(/api on web-1.*nightly\/1 at 10.0.4.7 used version 3, 1 min ago/s);
    expect(isDone(await advance(free, ['--from', 'observe'], ['y']))).toBe(true);
  });

  it('mentions hosts that were not searched, but does not ask because of them', async () => {
    const showRotation = { ...free, callersBehind: [], unassignedHosts: 1 };
    const advanced = await advance(showRotation);
    expect(isDone(advanced)).toBe(true);
    expect(advanced.stderr).toContain('Not searched: 1 active host');
    const { stdout } = await transcript(['rotation', 'status', 'fleet'], { answers: { showRotation } });
    expect(stdout).toMatch(/has no blockers.*Not searched: 1 active host/s);
  });

  it('does not advance without a terminal or --yes', async () => {
    const refused = await advance(free);
    expect([refused.exit, isDone(refused)]).toEqual([2, false]);
    expect(refused.stderr).toContain('nightly/1 at 10.0.4.7');
    expect(isDone(await advance(free, ['--yes']))).toBe(true);
  });

  it.each<[string, RotationStatus]>([
    ['all callers have switched', { ...free, callersBehind: [] }],
    ['another phase ends', { ...free, rotation: { ...free.rotation, phase: 'switch' } }],
  ])('does not ask when %s', async (_when, status) => {
    expect(isDone(await advance(status))).toBe(true);
  });

  it('neither asks nor advances while there are blockers, which could clear at any moment', async () => {
    const blocked = await advance({ ...free, blockers: switching.blockers });
    expect([blocked.exit, isDone(blocked)]).toEqual([3, false]);
  });
});

describe('rollcall rotation status and watch without a name', () => {
  const token = { ...switching.rotation, id: 'rot-2', secret: 'shared-token' };
  const authMethod = { ...switching.rotation, id: 'rot-3', secret: 'auth-method:shared-token' };
  const ask = (rotations: RotationStatus['rotation'][], verb = 'status') =>
    transcript(['rotation', verb, '--json'], { answers: { listRotations: { rotations }, showRotation: done } });
  const path = async (rotations: RotationStatus['rotation'][], verb?: string) =>
    decodeURIComponent((await ask(rotations, verb)).asked.at(-1)?.path ?? '');

  it.each(['status', 'watch'])('%s defaults to the running rotation, or else the newest', async (verb) => {
    expect(await path([done.rotation, authMethod], verb)).toBe('/v1/rotations/auth-method:shared-token');
    expect(
      await path([{ ...authMethod, phase: 'done' }, { ...token, phase: 'rolled_back' }, switching.rotation], verb),
    ).toBe('/v1/rotations/master');
    expect(await path([{ ...token, phase: 'done' }, done.rotation], verb)).toBe('/v1/rotations/shared-token');
    expect(await path([], verb)).toBe('/v1/rotations/master');
  });

  it.each(['status', 'watch'])('%s suggests a command for each rotation if several are running', async (verb) => {
    const run = await ask([authMethod, token, done.rotation], verb);
    expect(run).toMatchObject({
      exit: 2,
      asked: [{ route: 'listRotations' }],
      json: {
        error: { code: 'rotation_ambiguous', details: { running: ['auth-method:shared-token', 'shared-token'] } },
      },
    });
    const { hint } = (run.json as { error: { hint: string } }).error;
    expect(hint).toContain(
      `\`rollcall rotation ${verb} auth-method:shared-token\`, \`rollcall rotation ${verb} shared-token\``,
    );
  });
});

describe('rollcall rotation list', () => {
  it('never truncates ids or secret names', async () => {
    const worst = {
      ...switching.rotation,
      id: 'r-0123456789ab',
      phase: 'disable' as const,
      pausedBecause: { reason: 'lunch' },
    };
    const rotations = ['master', 'auth-method:shared-token', 'deploy-token-eu-west'].map((secret) => ({
      ...worst,
      secret,
    }));
    const { stdout } = await transcript(['rotation', 'list'], { answers: { listRotations: { rotations } } });
    const lines = stdout.trimEnd().split('\n');
    for (const [at, { id, secret }] of rotations.entries()) expect(lines[at + 1]).toContain(`${id}  ${secret}`);
    expect(lines.filter((line) => [...line].length > 80)).toEqual([]);
    // Even a name that overflows the line is not truncated.
    const long = { ...worst, secret: 'n'.repeat(64) };
    const wide = await transcript(['rotation', 'list'], { answers: { listRotations: { rotations: [long] } } });
    expect(wide.stdout).toContain(long.secret);
  });
});

describe('rollcall rotation advance', () => {
  it('sends the --from phase', async () => {
    const { asked } = await transcript(['rotation', 'advance', 'rot-1', '--from', 'switch'], {
      answers: { showRotation: unblocked, advanceRotation: unblocked },
    });
    expect(asked.at(-1)).toMatchObject({ path: '/v1/rotations/rot-1/advance', body: { from: 'switch' } });
  });

  it('exits 3 and prints the blockers', async () => {
    const refusal = {
      status: 409,
      code: 'phase_blocked',
      title: 'Evidence is missing.',
      details: { blockers: [LONG_ID] },
    };
    const answers = { advanceRotation: { refusal }, showRotation: switching };
    const run = await transcript(['rotation', 'advance', 'master'], { answers });
    expect(run.exit).toBe(3);
    expect(run.stdout).toContain(`  ${LONG_ID}\n    The hub is waiting for a heartbeat`);
    expect(run.stderr).toContain('phase_blocked: Evidence is missing.');
    const json = await transcript(['rotation', 'advance', 'master', '--json'], { answers });
    expect(json).toMatchObject({
      exit: 3,
      json: { error: { code: 'phase_blocked', details: { blockers: [LONG_ID] } }, blockers: switching.blockers },
    });
  });

  it.each([
    [['advance', 'shared-token'], 'shared-token'],
    [['start', 'shared-token'], 'shared-token'],
    [['advance', 'auth-method:shared-token'], 'auth-method:shared-token'],
    [['advance', 'master'], 'master'],
    [['start', 'master'], 'master'],
    [['advance'], 'master'],
  ])('after %j, the commands in the hint name %s', async (words, named) => {
    const refusal = {
      status: 409,
      code: 'rotation_paused',
      hint: 'See why with `rollcall rotation status`, then run `rollcall rotation resume`.',
    };
    const listRotations = { rotations: [switching.rotation] };
    const answers = {
      advanceRotation: { refusal },
      startRotation: { refusal },
      showRotation: switching,
      listRotations,
    };
    const command = (verb: string) => `\`rollcall rotation ${verb} ${named}\``;
    const run = await transcript(['rotation', ...words, '--json'], { answers });
    const hint = `See why with ${command('status')}, then run ${command('resume')}.`;
    expect(run).toMatchObject({ exit: 3, json: { error: { code: 'rotation_paused', hint } } });
  });

  it('omits an empty host list', async () => {
    const refusal = { status: 409, code: 'rotation_running', details: { hosts: [] } };
    const run = await transcript(['rotation', 'start', 'shared-token'], { answers: { startRotation: { refusal } } });
    expect(run.exit).toBe(3);
    expect(run.stdout).not.toContain('hosts');
  });

  it('reports only the error if the status cannot be read', async () => {
    const refusal = { status: 409, code: 'rotation_moved_on', title: 'It moved on.' };
    const run = await transcript(['rotation', 'advance', 'master', '--json'], {
      answers: { advanceRotation: { refusal }, showRotation: 'drop' },
    });
    expect(run).toMatchObject({ exit: 3, json: { error: { code: 'rotation_moved_on' } } });
  });
});

describe('rollcall rotation retire', () => {
  const untilMs = Date.parse(at(6 * 86_400));

  it('exits 3 with the blockers before the deadline', async () => {
    const refusal = {
      status: 409,
      code: 'window_open',
      title: 'The old version still verifies.',
      details: { untilMs },
    };
    const run = await transcript(['rotation', 'retire', '--yes'], {
      answers: { retireRotation: { refusal }, showRotation: switching },
    });
    expect(run.exit).toBe(3);
    expect(run.stdout).toContain('3 is accepted until 2026-12-05T12:00:00Z (in 6 d)');
    expect(run.stderr).toContain('window_open');
  });

  it('prompts on a terminal, and otherwise requires --yes', async () => {
    const answers = { retireRotation: done };
    expect(await transcript(['rotation', 'retire'], { answers })).toMatchObject({ exit: 2, asked: [] });
    expect(await transcript(['rotation', 'retire'], { answers, terminal: ['n'] })).toMatchObject({
      exit: 1,
      asked: [],
    });
    const run = await transcript(['rotation', 'retire', 'rot-1', '--now', '--exclude', 'agent-9'], {
      answers,
      terminal: ['y'],
    });
    expect(run).toMatchObject({
      exit: 0,
      asked: [{ path: '/v1/rotations/rot-1/retire', body: { now: true, exclude: ['agent-9'] } }],
    });
    expect(run.stdout).toContain('Version 3 of master is retired.');
  });
});

it('rollcall rotation plan offers to connect only the ports that are not services yet', async () => {
  const planRotation = {
    secret: 'fleet',
    services: ['a/port-8080', 'b/port-9090'],
    listeners: [],
    senders: ['a'],
    assumedSenders: [],
    callers: [],
    blockers: [],
    unverified: [],
    acceptances: [],
    duration: { batch: 1, switchMs: 1, observeMs: 1, totalMs: 2 },
    listeningProcesses: [8080, 9090].map((port) => ({ host: 'a', name: 'daemon', ports: [port] })),
  };
  const { stdout } = await transcript(['rotation', 'plan', 'fleet'], { answers: { planRotation } });
  expect(stdout.match(/daemon .*/g)).toEqual(['daemon (port 9090) on a']);
  expect(stdout).toContain('`rollcall secret scan fleet` prints the\ncommand');
});

describe('rollcall rotation watch', () => {
  it.each([
    [false, ['rotation advance master --from observe']],
    [true, null],
  ])('says once how to advance, unless the hub does it (%s)', async (advancesAutomatically, expected) => {
    const proven = { ...inPhase('observe'), advancesAutomatically };
    const showRotation = inTurn(switching, proven, proven, done);
    const { stderr } = await transcript(['rotation', 'watch', 'master'], { answers: { showRotation } });
    expect(stderr.match(/rotation advance.*/g)).toEqual(expected);
  });

  it('prints each change once until the rotation is done', async () => {
    const showRotation = inTurn(
      inPhase('accept'),
      inPhase('switch', 8),
      inPhase('switch', 8),
      inPhase('switch', 9),
      done,
    );
    const { exit, stdout, stderr } = await transcript(['rotation', 'watch', 'master'], { answers: { showRotation } });
    expect(exit).toBe(0);
    expect(stderr.split('\n').filter((line) => line.startsWith('2026-'))).toHaveLength(4);
    expect(stderr).toMatch(/12:00:00Z master 3 → 4 accept, 12 accept both, can end\n/);
    expect(stdout).toContain('master 3 → 4: done');
  });

  it('stops at or after the requested phase', async () => {
    const answers = { showRotation: inTurn(inPhase('accept'), inPhase('disable'), 'drop') };
    const run = await transcript(['rotation', 'watch', 'master', '--until', 'observe', '--json'], { answers });
    expect(run).toMatchObject({ exit: 0, json: { rotation: { phase: 'disable' } } });
  });

  it('exits 3 with the current status on a timeout', async () => {
    const run = await transcript(['rotation', 'watch', 'master', '--timeout', '5s', '--json'], {
      answers: { showRotation: switching },
    });
    expect(run).toMatchObject({ exit: 3, json: { error: { code: 'watch_ended' }, rotation: { phase: 'switch' } } });
    expect(run.asked).toHaveLength(6);
  });

  it('exits 3 when it was rolled back', async () => {
    const run = await transcript(['rotation', 'watch', 'master', '--json'], {
      answers: { showRotation: inTurn(inPhase('reverting'), inPhase('rolled_back')) },
    });
    expect(run).toMatchObject({ exit: 3, json: { error: { code: 'watch_ended' } } });
  });

  it('survives a hub restart', async () => {
    const showRotation = inTurn(
      inPhase('switch'),
      'drop',
      'drop',
      { refusal: { status: 503, code: 'unavailable' } },
      done,
    );
    const { exit, stderr } = await transcript(['rotation', 'watch', 'master'], { answers: { showRotation } });
    expect(exit).toBe(0);
    expect(stderr.match(/the hub is not responding \(hub_no_answer\)/g)).toHaveLength(1);
  });

  it('gives up after a long outage, and immediately on a refusal or a failed first request', async () => {
    const away = await transcript(['rotation', 'watch', 'master', '--json'], {
      answers: { showRotation: inTurn(switching, 'drop') },
    });
    expect(away).toMatchObject({ exit: 1, json: { error: { code: 'hub_no_answer' } } });
    expect(away.asked.length).toBeGreaterThan(50);
    const gone = await transcript(['rotation', 'watch', 'master', '--json'], {
      answers: { showRotation: inTurn(switching, { refusal: { status: 404, code: 'not_found' } }) },
    });
    expect(gone).toMatchObject({ exit: 1, json: { error: { code: 'not_found' } }, asked: [{}, {}] });
    const never = await transcript(['rotation', 'watch', 'master', '--json'], { answers: { showRotation: 'drop' } });
    expect(never).toMatchObject({ exit: 1, asked: [{}] });
  });

  it('redraws in place on a terminal, and clears the display before the result', async () => {
    const { stdout, stderr } = await transcript(['rotation', 'watch', 'master'], {
      answers: { showRotation: inTurn(switching, done) },
      terminal: [],
    });
    expect(stderr).toMatch(/^\[#{9,15}-{17,23}\] switch, phase 2 of 4\n.*master 3 → 4: switch/);
    expect(stderr.endsWith('\u001b[J')).toBe(true);
    expect(stdout).toContain('master 3 → 4: done');
  });

  it('is silent with --quiet', async () => {
    const { stderr } = await transcript(['rotation', 'watch', 'master', '--quiet'], {
      answers: { showRotation: inTurn(switching, done) },
    });
    expect(stderr).toBe('');
  });
});

describe('rollcall disable', () => {
  const disabling = {
    ...switching,
    rotation: {
      ...switching.rotation,
      secret: 'auth-method:shared-token',
      from: 1,
      to: 2,
      terms: { auto: 'off' as const, batch: 1, deadline: null },
    },
    blockers: [{ who: 'old-1', code: 'host_token_unused', since: at(-5) }],
    verifyUntil: null,
  };

  it('starts a rotation, which is shown without versions', async () => {
    const run = await transcript(['disable', 'shared-token', '--exclude', 'old-1'], {
      answers: { startRotation: disabling },
    });
    expect(run).toMatchObject({
      exit: 0,
      asked: [{ body: { secret: 'auth-method:shared-token', exclude: ['old-1'] } }],
    });
    expect(run.stdout).toContain('disabling auth-method:shared-token: switch\n');
    const shown = await transcript(['rotation', 'status', 'auth-method:shared-token', '--verbose'], {
      answers: { showRotation: disabling },
    });
    expect(shown.stdout).toContain('accepted until callers stop using it');
    expect(shown.stdout).toMatch(/usage +14 times/);
    expect(shown.stdout).toContain('8 of 12 seen with a host token');
    expect(run.stdout + shown.stdout).not.toMatch(/version|→ 2/);
  });

  it('has no versions in a list either', async () => {
    const rotations = [disabling.rotation, switching.rotation];
    const { stdout } = await transcript(['rotation', 'list'], { answers: { listRotations: { rotations } } });
    expect(stdout).not.toContain('1 → 2');
    expect(stdout).toContain('3 → 4');
  });

  it('does not mention an attacker, because an auth method has no value to steal', async () => {
    const leaked = {
      ...disabling,
      rotation: { ...disabling.rotation, reason: 'leak' as const },
      verifyUntil: at(3_600),
    };
    const words = ['disable', 'shared-token', '--reason', 'leak', '--deadline', '1h'];
    const { stdout } = await transcript(words, { answers: { startRotation: leaked } });
    expect(stdout).not.toContain('attacker');
    expect(stdout).toMatch(/accepted until .* \(in 1 h\)/);
  });

  it.each([
    [['disable', 'password'], 2, 'malformed_auth_method'],
    [['disable', 'mtls'], 3, 'no_auth_method_left'],
    [['rotation', 'start', 'auth-method:shared-token'], 2, 'malformed_secret_name'],
  ])('%j sends no request', async (words, exit, code) => {
    const run = await transcript([...words, '--json'], { answers: { startRotation: disabling } });
    expect(run).toMatchObject({ exit, asked: [], json: { error: { code } } });
  });

  it('can be shown, advanced and rolled back by name', async () => {
    const answers = { showRotation: disabling, advanceRotation: disabling, rollBackRotation: disabling };
    for (const words of [['status'], ['advance'], ['rollback', '--reason', 'x', '--yes']]) {
      const [verb = '', ...rest] = words;
      const run = await transcript(['rotation', verb, 'auth-method:shared-token', ...rest], { answers });
      expect(run.exit).toBe(0);
      expect(decodeURIComponent(run.asked.at(-1)?.path ?? '')).toContain('/v1/rotations/auth-method:shared-token');
    }
  });
});

it('rollcall rotation rollback exits 3 until all hosts have reported after a restore', async () => {
  const answers = { showRotation: switching, rollBackRotation: { refusal: { status: 409, code: 'hosts_unreported' } } };
  const run = await transcript(['rotation', 'rollback', 'fleet', '--reason', 'test', '--yes'], { answers });
  expect(run).toMatchObject({ exit: 3, stderr: expect.stringContaining('hosts_unreported') });
});

describe.each(['status', 'watch'])('rollcall rotation %s of a finished rotation', (verb) => {
  const reasons = [{ code: 'no_service', text: 'No server was tested.', nextStep: 'Connect it.' }];
  const run = (showRotation: RotationStatus, ...flags: string[]) =>
    transcript(['rotation', verb, 'master', ...flags], { answers: { showRotation } });

  it('says that it is verified, below the usual headline', async () => {
    const { exit, stdout } = await run({ ...done, verification: { verified: true, reasons: [] } });
    expect(exit).toBe(0);
    expect(stdout).toMatch(/^master 3 → 4: done\n {2}result +verified$/m);
  });

  it('says why it is not verified, and keeps its exit code', async () => {
    const status = { ...done, verification: { verified: false, reasons } };
    const { exit, stdout } = await run(status);
    expect(exit).toBe(0);
    expect(stdout).toMatch(/^master 3 → 4: done\n {2}result +not verified\n +No server was tested\. Connect it\.$/m);
    expect((await run(status, '--json')).json).toMatchObject({ verification: { verified: false, reasons } });
  });

  it('names a stale variable of a database, with the command that updates it', async () => {
    const staleVariables = [{ host: 'web-1', unit: 'compose:blog/db', variable: 'MYSQL_PASSWORD' }];
    const { exit, stdout } = await run({ ...done, staleVariables });
    expect(exit).toBe(0);
    expect(stdout).toMatch(/stale copy +MYSQL_PASSWORD in compose:blog\/db on web-1\n/);
    expect(stdout).toContain('`docker compose up -d --force-recreate db`');
    expect((await run(done)).stdout).not.toContain('stale copy');
  });

  it('names the files that nobody has read, with their hosts', async () => {
    const unreadFiles = [
      ...['web-1', 'web-2'].map((host) => ({ host, path: '/etc/job.env', reads: 'unread' })),
      { host: 'db-1', path: '/srv/app.env', reads: 'unknown' },
    ];
    const { exit, stdout } = await run({ ...done, unreadFiles });
    expect(exit).toBe(0);
    expect(stdout).toMatch(/not read +\/etc\/job\.env on web-1, web-2\n.*cannot tell +\/srv\/app\.env on db-1\n/s);
    expect((await run({ ...done, unreadFiles }, '--json')).json).toMatchObject({ unreadFiles });
    expect((await run(done)).stdout).not.toMatch(/not read|cannot tell/);
  });

  it('claims nothing for an older hub', async () => {
    expect((await run(done)).stdout).not.toContain('verified');
  });
});
