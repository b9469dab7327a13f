import { describe, expect, it } from 'vitest';
import { done, hubStatus, leaked, switching } from '../../fixtures/answers.fixture.ts';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

describe.each([
  ['advance', []],
  ['pause', []],
  ['resume', []],
  ['set-deadline', ['--until', '10m', '--yes']],
])('rollcall rotation %s without a name', (verb, options) => {
  const master = switching.rotation;
  const token = { ...master, id: 'rot-2', secret: 'fleet' };
  const answers = {
    showRotation: switching,
    advanceRotation: switching,
    pauseRotation: switching,
    resumeRotation: switching,
    setDeadline: switching,
  };
  const run = (rotations: (typeof master)[], ...name: string[]) =>
    transcript(['rotation', verb, ...name, ...options, '--json'], {
      answers: { ...answers, listRotations: { rotations } },
    });

  it('changes the only running rotation', async () => {
    const { exit, asked } = await run([done.rotation, token]);
    expect([exit, asked.at(-1)?.path]).toEqual([0, expect.stringMatching(/^\/v1\/rotations\/fleet\/./)]);
  });

  it.each([token, { ...token, reason: 'rehearsal' as const }])(
    'lists the rotations and changes none if a $reason one also runs',
    async (other) => {
      expect(await run([master, other])).toMatchObject({
        exit: 2,
        asked: [{ route: 'listRotations' }],
        json: { error: { code: 'rotation_ambiguous', details: { running: ['master', 'fleet'] } } },
      });
      expect((await run([master, other], 'master')).exit).toBe(0);
    },
  );

  it('changes nothing if no rotation is running', async () => {
    expect(await run([done.rotation])).toMatchObject({
      exit: 3,
      asked: [{ route: 'listRotations' }],
      json: { error: { code: 'rotation_not_running' } },
    });
  });
});

describe('rollcall rotation pause and resume', () => {
  it('send the reason, or a default', async () => {
    const answers = { pauseRotation: leaked, resumeRotation: switching };
    const words = ['rotation', 'pause', 'master', '--reason', 'deploy freeze'];
    expect((await transcript(words, { answers })).asked[0]).toMatchObject({
      path: '/v1/rotations/master/pause',
      body: { reason: 'deploy freeze' },
    });
    const bare = await transcript(['rotation', 'pause', 'master'], { answers });
    expect(bare.asked[0]?.body).toEqual({ reason: expect.stringMatching(/./) });
    expect(bare.stdout).toContain('paused');
    expect((await transcript(['rotation', 'resume', 'r-1'], { answers })).asked[0]?.path).toBe(
      '/v1/rotations/r-1/resume',
    );
  });

  it('exit 3 and show the status if the rotation is already paused', async () => {
    const refusal = { status: 409, code: 'rotation_paused', title: 'It is paused.' };
    const run = await transcript(['rotation', 'pause', 'master', '--json'], {
      answers: { pauseRotation: { refusal }, showRotation: leaked },
    });
    expect(run).toMatchObject({
      exit: 3,
      json: { error: { code: 'rotation_paused' }, rotation: { id: leaked.rotation.id } },
    });
  });
});

describe('rollcall rotation exclude', () => {
  const words = ['rotation', 'exclude', 'r-1', 'agent-9', 'agent-12'];

  it('names the hosts and the reason', async () => {
    const run = await transcript([...words, '--reason', 'gone'], { answers: { excludeRotation: leaked } });
    expect(run.asked[0]).toMatchObject({
      path: '/v1/rotations/r-1/exclude',
      body: { exclude: ['agent-9', 'agent-12'], reason: 'gone' },
    });
    expect(run.stdout).toMatch(/excluded +build-runner/);
  });

  it.each([
    [words, 'usage'],
    [['rotation', 'exclude', 'r-1', '--reason', 'gone'], 'usage'],
    [['rotation', 'exclude', 'r-1', 'no//t', '--reason', 'gone'], 'malformed_participant'],
  ])('sends no request for missing or invalid arguments: %j is %s', async (given, code) => {
    const run = await transcript([...given, '--json'], { answers: { excludeRotation: leaked } });
    expect(run).toMatchObject({ exit: 2, json: { error: { code } }, asked: [] });
  });
});

describe('rollcall rotation set-deadline', () => {
  const words = ['rotation', 'set-deadline', 'master', '--until', '10m', '--exclude', 'agent-9'];
  const answers = { setDeadline: leaked };

  it('asks for confirmation, then shows what an attacker can still do', async () => {
    const run = await transcript(words, { answers, terminal: ['yes'] });
    expect(run).toMatchObject({ exit: 0, asked: [{ body: { until: at(600), exclude: ['agent-9'] } }] });
    expect(run.stderr).toContain(`at ${at(600)}? This cannot be undone. This locks out agent-9. [y/N]`);
    expect(run.stdout).toContain('an attacker with');
    expect(await transcript(words, { answers, terminal: ['no'] })).toMatchObject({ exit: 1, asked: [] });
    expect(await transcript([...words, '--json'], { answers })).toMatchObject({
      exit: 2,
      asked: [],
      json: { error: { code: 'confirmation_required' } },
    });
  });

  it('counts a duration from the hub’s time, also over the socket', async () => {
    const ahead = { ...answers, hubStatus: { ...hubStatus, time: at(10_800) } };
    const { asked } = await transcript([...words, '--yes'], { answers: ahead });
    expect(asked.at(-1)?.body).toMatchObject({ until: at(11_400) });
  });

  it('exits 3 with the hosts that would be locked out', async () => {
    const refusal = {
      status: 409,
      code: 'would_strand',
      title: 'Hosts would be stranded.',
      details: { hosts: ['agent-3'] },
    };
    const run = await transcript([...words, '--yes', '--json'], {
      answers: { setDeadline: { refusal }, showRotation: switching },
    });
    expect(run).toMatchObject({ exit: 3, json: { error: { code: 'would_strand', details: { hosts: ['agent-3'] } } } });
  });

  it('lists the first of those hosts in text output', async () => {
    const hosts = Array.from({ length: 13 }, (_, at) => `stranded-${at}`);
    const refusal = { status: 409, code: 'would_strand', title: 'Hosts would be stranded.', details: { hosts } };
    const { stdout } = await transcript([...words, '--yes'], {
      answers: { setDeadline: { refusal }, showRotation: switching },
    });
    expect(stdout).toContain('stranded-9');
    expect(stdout).not.toContain('stranded-10');
    expect(stdout).toContain('3 more');
  });

  it('reports when the deadline has already passed', async () => {
    const closed = { ...leaked, verifyUntil: at(0) };
    const { stdout } = await transcript([...words, '--yes'], { answers: { setDeadline: closed } });
    expect(stdout).toContain('The hub no longer accepts master version 3.');
    expect(stdout).not.toContain('an attacker with');
  });
});
