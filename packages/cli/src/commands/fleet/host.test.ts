import { describe, expect, it } from 'vitest';
import { HOST_TOKEN, host, hosts, LONG_ID, shownHost, TOKEN } from '../../fixtures/answers.fixture.ts';
import type { Answers } from '../../fixtures/fake-operator.fixture.ts';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

const added = { host: 'agent-7', incarnation: 1, token: TOKEN, expiresAt: at(3_600) };

describe('rollcall host add', () => {
  it('prints only the token to standard output, and instructions to standard error', async () => {
    const { stdout, stderr, asked } = await transcript(['host', 'add', 'agent-7', '--ttl', '2h'], {
      answers: { addHost: added },
    });
    expect(stdout).toBe(`${TOKEN}\n`);
    expect(stderr).toContain('2026-11-29T13:00:00Z (in 1 h)');
    expect(stderr).toContain('rollcall agent join FILE');
    expect(stderr).not.toContain(TOKEN);
    expect(asked[0]?.body).toEqual({ host: 'agent-7', tokenLifetimeMs: 7_200_000 });
  });

  it('prints the agent command instead of a token for an existing host', async () => {
    const { stdout, asked } = await transcript(['host', 'add', 'agent-7', '--existing'], {
      answers: { addHost: { host: 'agent-7', incarnation: 3 } },
    });
    expect(stdout).toContain('--host agent-7 --incarnation 3');
    expect(stdout).not.toContain('token');
    expect(asked[0]?.body).toEqual({ host: 'agent-7', existing: true });
  });
});

describe('a host token', () => {
  it('is the only output of the command that adds the host', async () => {
    const answers = { addHost: { host: 'printer-1', incarnation: 1, token: HOST_TOKEN } };
    const { stdout, stderr, asked } = await transcript(['host', 'add', 'printer-1', '--token'], { answers });
    expect(stdout).toBe(`${HOST_TOKEN}\n`);
    expect(stderr).toContain('Authorization: Bearer');
    expect(stderr).not.toContain('join');
    expect(asked[0]?.body).toEqual({ host: 'printer-1', token: true });
  });

  it('is the only output of the command that issues another one', async () => {
    const answers = { issueHostToken: { host: 'printer-1', incarnation: 1, id: '00d1e2f3', token: HOST_TOKEN } };
    const { stdout, stderr, asked } = await transcript(['host', 'token', 'printer-1'], { answers });
    expect(stdout).toBe(`${HOST_TOKEN}\n`);
    expect(stderr).toContain('The old token works until the new one is first used.');
    expect(asked[0]?.path).toBe('/v1/hosts/printer-1/tokens');
  });

  it('does not expire', async () => {
    const run = await transcript(['host', 'add', 'printer-1', '--token', '--ttl', '1h'], { answers: {} });
    expect(run).toMatchObject({ exit: 2, asked: [] });
  });

  it('is revoked by id after confirmation', async () => {
    const answers = { revokeHostToken: { id: '00d1e2f3', issuedAt: at(-60), seenAt: null } };
    const words = ['host', 'drop-token', 'printer-1', '00d1e2f3'];
    expect(await transcript([...words, '--yes'], { answers })).toMatchObject({
      exit: 0,
      asked: [{ path: '/v1/hosts/printer-1/tokens/00d1e2f3/revoke' }],
    });
    expect(await transcript(words, { answers, terminal: ['n'] })).toMatchObject({ exit: 1, asked: [] });
    expect(await transcript(words, { answers })).toMatchObject({ exit: 2, asked: [] });
    const other = await transcript(['host', 'drop-token', 'printer-1', '../x', '--yes'], { answers });
    expect(other).toMatchObject({ exit: 2, asked: [] });
  });

  it('is shown by its id, never by its value', async () => {
    const { stdout } = await transcript(['host', 'show', LONG_ID], { answers: { showHost: shownHost } });
    expect(stdout).toMatch(/tokens +5f0c2a91 issued .*, in use\n +00d1e2f3 issued .*, not seen yet\n/);
    expect(stdout).not.toContain('rch_');
  });
});

describe('rollcall host list', () => {
  it('is a table, with flags below their host', async () => {
    const { stdout } = await transcript(['host', 'list'], { answers: { listHosts: { hosts } } });
    const lines = stdout.trimEnd().split('\n');
    expect(lines[0]).toMatch(/^HOST +STATUS +AUTH METHOD +SEEN +PIN +USING$/);
    expect(lines[1]).toMatch(/^agent-7 +active +host-token +3 s ago +join-token +master 4$/);
    expect(lines[3]).toBe('  clone, weaker_credential_seen');
    expect(lines[5]).toMatch(/^new-1 +invited +- +never +none +-$/);
    expect(lines.at(-1)).toBe('4 hosts, 2 online');
  });

  it('truncates ids in the middle and keeps them distinct', async () => {
    const { stdout } = await transcript(['host', 'list'], { answers: { listHosts: { hosts } } });
    expect(stdout).toContain('…');
    const ids = stdout.split('\n').map((line) => line.split(' ')[0]);
    expect(new Set(ids).size).toBe(ids.length - 1); // The flags line and the final empty line both yield ''.
  });

  it('uses the width of a wider terminal', async () => {
    const { stdout } = await transcript(['host', 'list'], {
      answers: { listHosts: { hosts: hosts.slice(0, 2) } },
      terminal: [],
      columns: 160,
    });
    expect(stdout).toContain(LONG_ID);
  });

  it('reads every page', async () => {
    const pages = {
      '': { hosts: hosts.slice(0, 1), next: 'a' },
      a: { hosts: hosts.slice(1), next: 'b' },
      b: { hosts: [] },
    };
    const listHosts = ({ path }: { readonly path: string }) =>
      pages[(path.split('after=')[1] ?? '') as keyof typeof pages];
    const { json } = await transcript(['host', 'list', '--json'], { answers: { listHosts } });
    expect(json).toEqual({ hosts });
  });

  it('says what to do about an empty registry', async () => {
    expect((await transcript(['host', 'list'], { answers: { listHosts: { hosts: [] } } })).stdout).toContain(
      'rollcall host add',
    );
  });
});

describe('rollcall host show', () => {
  it('shows the full fingerprint and the assignments', async () => {
    const { stdout } = await transcript(['host', 'show', LONG_ID], { answers: { showHost: shownHost } });
    expect(stdout).toContain(host.pin?.fingerprint);
    expect(stdout).toMatch(/SECRET +DESIRED +APPLIED +SHOULD ACCEPT +SHOULD SEND\nmaster +1\.9 +1\.8 +3, 4 +4\n/);
    expect(stdout).toContain('The host rejected master: delivery_unopenable');
    expect(stdout).toContain(`rollcall pin show ${LONG_ID}`);
  });

  it('warns about unassigned tokens that the host may still have', async () => {
    const { stdout } = await transcript(['host', 'show', LONG_ID], { answers: { showHost: shownHost } });
    expect(stdout.replaceAll(/\s+/g, ' ')).toContain('has not confirmed deleting deploy-token (desired 1.4');
    const { released: _released, ...older } = shownHost;
    for (const showHost of [older, { ...shownHost, released: [] }]) {
      expect((await transcript(['host', 'show', LONG_ID], { answers: { showHost } })).stdout).not.toContain('deleting');
    }
  });

  it('lists corrupt tables and the fix', async () => {
    const damaged = { ...shownHost, addedAt: null, unreadable: ['hosts', 'host_keys'] };
    const { stdout } = await transcript(['host', 'show', LONG_ID], { answers: { showHost: damaged } });
    expect(stdout).toContain('hosts, host_keys');
    expect(stdout).toContain(`rollcall host rejoin ${LONG_ID}`);
    expect((await transcript(['host', 'show', LONG_ID], { answers: { showHost: shownHost } })).stdout).not.toContain(
      'rejoin',
    );
  });

  it.each([true, false])('names the rejoin only if the hub rejects the host: %s', async (authFailing) => {
    const showHost = { ...shownHost, host: { ...shownHost.host, authFailing } };
    const { stdout } = await transcript(['host', 'show', LONG_ID], { answers: { showHost } });
    expect(stdout.includes(`rollcall host rejoin ${LONG_ID}`)).toBe(authFailing);
  });

  it('keeps the id in one segment of the path', async () => {
    const { asked } = await transcript(['host', 'show', 'a.b_c-d'], { answers: { showHost: shownHost } });
    expect(asked[0]?.path).toBe('/v1/hosts/a.b_c-d');
  });
});

describe('commands that cannot be undone', () => {
  const answers = {
    evictHost: { host: 'agent-7', status: 'evicted', incarnation: 2, heldSecrets: ['master'] },
    removeHost: { host: 'agent-7', status: 'removed', incarnation: 2, heldSecrets: [] },
    approvePin: { host: 'agent-7', effect: 'pinned', incarnation: 3, pin: null },
  } satisfies Answers;
  const verbs = [
    ['host', 'evict', 'agent-7'],
    ['host', 'remove', 'agent-7'],
    ['pin', 'approve', 'agent-7', '--fingerprint', 'ab'.repeat(32)],
  ];

  it.each(verbs)('%s %s prompts on a terminal, and continues only after yes', async (...words) => {
    for (const yes of ['y', 'Y', 'yes', ' YES ']) {
      const run = await transcript(words, { answers, terminal: [yes] });
      expect(run).toMatchObject({ exit: 0, asked: [{}] });
      expect(run.stderr).toMatch(/agent-7.*\? .*\[y\/N\] /);
    }
    for (const no of ['', 'n', 'no', 'yess', 'yep', 'j']) {
      const run = await transcript(words, { answers, terminal: [no] });
      expect(run).toMatchObject({ exit: 1, asked: [], stdout: '' });
      expect(run.stderr).toContain('not_confirmed');
    }
  });

  it.each(verbs)('%s %s requires --yes without a terminal', async (...words) => {
    const run = await transcript([...words, '--json'], { answers, stdin: 'y\n' });
    expect(run).toMatchObject({
      exit: 2,
      asked: [],
      json: { error: { code: 'confirmation_required', hint: expect.stringContaining('--yes') } },
    });
    expect(await transcript([...words, '--yes'], { answers })).toMatchObject({ exit: 0, asked: [{}] });
  });

  it('evict warns if the hub cannot write its trust record', async () => {
    const evictHost = { ...answers.evictHost, trustRecordError: 'ENOSPC' };
    for (const flags of [[], ['--json'], ['--quiet']]) {
      const { stderr } = await transcript(['host', 'evict', 'agent-7', '--yes', ...flags], { answers: { evictHost } });
      expect(stderr).toContain('Warning: the hub cannot write its trust record (ENOSPC).');
    }
    expect((await transcript(['host', 'evict', 'agent-7', '--yes'], { answers })).stderr).not.toContain('trust record');
  });

  it('evict lists the secrets that the host still knows', async () => {
    const { stdout } = await transcript(['host', 'evict', 'agent-7', '--yes', '--ban'], { answers });
    const text = stdout.replaceAll('\n', ' ');
    expect(text).toContain('agent-7 knows the master key, or has keys that an eviction does not change');
    expect(stdout).toContain('\n  rollcall rotation start master --reason leak\n');
    expect(text).not.toContain('still know');
    const shared = { ...answers.evictHost, heldSecrets: ['ci-token'] };
    const other = await transcript(['host', 'evict', 'agent-7', '--yes'], { answers: { evictHost: shared } });
    expect(other.stdout).toContain('still know ci-token');
    expect(other.stdout).not.toContain('knows the master key');
    const nothing = { ...answers.evictHost, heldSecrets: [] };
    const own = await transcript(['host', 'evict', 'agent-7', '--yes'], { answers: { evictHost: nothing } });
    expect(own.stdout).toBe(
      'agent-7 is evicted.\nIf it was stolen: rollcall host compromised agent-7\nTo let it rejoin: rollcall host rejoin agent-7\n',
    );
    expect(stdout).not.toContain('rejoin');
    const { asked } = await transcript(['host', 'evict', 'agent-7', '--yes', '--ban'], { answers });
    expect(asked[0]?.body).toEqual({ ban: true });
  });
});

describe('rollcall host join-token', () => {
  it('prints one token for many hosts, and names those that have joined', async () => {
    const answer = { token: TOKEN, expiresAt: at(3_600), invited: 39, joined: ['web-7'] };
    const command = ['host', 'join-token', '--hosts', 'web-[1-40]', '--ttl', '2h'];
    const { stdout, stderr, asked } = await transcript(command, { answers: { issueJoinToken: answer } });
    expect(stdout).toBe(`${TOKEN}\n`);
    expect(stderr).toContain('39 hosts can each join');
    expect(stderr).toContain('already joined: web-7');
    expect(asked[0]?.body).toEqual({ hosts: 'web-[1-40]', tokenLifetimeMs: 7_200_000 });
  });
});

it.each([true, false])('host remove says whether a running rotation must end first: %s', async (isRotating) => {
  const removeHost = {
    host: 'a',
    status: 'removed' as const,
    incarnation: 1,
    heldSecrets: ['api'],
    ...(isRotating && { rotatingSecrets: ['api'] }),
  };
  const { stdout } = await transcript(['host', 'remove', 'a', '--yes'], { answers: { removeHost } });
  expect(stdout.match(/(?<=`rollcall )\w+ \w+/g)).toEqual(
    isRotating ? ['rotation status', 'rotation start', 'host compromised'] : ['rotation start'],
  );
});
