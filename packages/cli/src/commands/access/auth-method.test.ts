import { describe, expect, it } from 'vitest';
import { LONG_ID, listedAuthMethods, shownHost } from '../../fixtures/answers.fixture.ts';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

const row = {
  authMethod: 'shared-token' as const,
  accepted: false,
  decidedFor: 'fleet' as const,
  reason: 'done',
  since: at(0),
};

describe('rollcall auth-method list', () => {
  it('shows each auth method with its reason and host count, and the host overrides', async () => {
    const { stdout } = await transcript(['auth-method', 'list'], { answers: { listAuthMethods: listedAuthMethods } });
    const lines = stdout.trimEnd().split('\n');
    expect(lines[0]).toMatch(/^AUTH METHOD +ACCEPTED +HOSTS +CHANGED$/);
    expect(lines[1]).toMatch(/^shared-token +no +1 +2 h ago$/);
    expect(lines[2]).toBe('  Every host has its own token.');
    expect(lines[3]).toMatch(/^host-token +UNREADABLE +2 +-$/);
    expect(stdout).toMatch(/HOST OVERRIDE +AUTH METHOD +ACCEPTED +CHANGED\n/);
    expect(stdout).toContain('  Agent upgrade is due on Monday.');
    expect(lines.at(-1)).toBe('12 hosts counted, each by the auth method of its last heartbeat; 3 never seen');
  });

  it('omits the table of overrides if there are none', async () => {
    const answer = { ...listedAuthMethods, exceptions: [], neverSeen: 0 };
    const { stdout } = await transcript(['auth-method', 'list'], { answers: { listAuthMethods: answer } });
    expect(stdout).not.toContain('HOST OVERRIDE');
    expect(stdout).toContain('12 hosts counted, each by the auth method of its last heartbeat\n');
  });
});

describe('rollcall auth-method allow, deny and reset', () => {
  const answers = { decideAuthMethod: row, clearAuthMethod: { ...row, accepted: true } };
  it.each<[string[], string, unknown]>([
    [['allow', 'host-token', '--reason', 'yes'], '/v1/auth-methods/host-token', { isAccepted: true, reason: 'yes' }],
    [
      ['deny', 'shared-token', '--reason', 'no', '--exclude', 'a', 'b'],
      '/v1/auth-methods/shared-token',
      { isAccepted: false, reason: 'no', exclude: ['a', 'b'] },
    ],
    [
      ['deny', 'shared-token', '--host', 'a', '--reason', 'no'],
      '/v1/auth-methods/shared-token',
      { isAccepted: false, reason: 'no', host: 'a' },
    ],
    [
      ['reset', 'shared-token', '--host', 'a', '--reason', 'x'],
      '/v1/auth-methods/shared-token/clear',
      { host: 'a', reason: 'x' },
    ],
  ])('%j', async (words, path, body) => {
    expect(await transcript(['auth-method', ...words], { answers })).toMatchObject({
      exit: 0,
      asked: [{ path, body }],
    });
  });

  it.each([
    [['allow', 'shared-token']],
    [['allow', 'shared-token', '--reason', ' ']],
    [['deny', 'shared-token', '--reason', 'x'.repeat(201)]],
    [['deny', 'password', '--reason', 'x']],
    [['deny', 'shared-token', '--host', 'a', '--exclude', 'a', '--reason', 'x']],
    [['reset', 'shared-token', '--reason', 'x']],
  ])('%j is a usage error', async (words) => {
    expect(await transcript(['auth-method', ...words], { answers })).toMatchObject({ exit: 2, asked: [] });
  });

  it('lists the hosts that would be locked out', async () => {
    const refusal = { status: 409, code: 'auth_method_in_use', details: { hosts: ['old-1', 'old-2'] } };
    const run = await transcript(['auth-method', 'deny', 'shared-token', '--reason', 'x'], {
      answers: { decideAuthMethod: { refusal } },
    });
    expect(run.exit).toBe(3);
    expect(run.stdout + run.stderr).toContain('old-1');
  });
});

it('host show lists the auth method settings with their reasons', async () => {
  const { stdout } = await transcript(['host', 'show', LONG_ID], { answers: { showHost: shownHost } });
  expect(stdout).toMatch(/policy +shared-token denied \(host override\): It has its own token\.\n/);
  // Defaults are omitted.
  expect(stdout).not.toMatch(/host-token allowed/);
});
