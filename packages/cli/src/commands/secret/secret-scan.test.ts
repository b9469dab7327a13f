import { createHmac } from 'node:crypto';
import { encodeBase64url } from '@rollcall/core/bytes';
import { searchedEncodings, spellingsOf } from '@rollcall/core/search';
import type { ScanAnswer, SecretRow, TokenDigestsAnswer } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';
import { findReferences } from '../../repository/search-repository.ts';

const clean = {
  isOnline: true,
  isPending: false,
  searchedAt: at(-1),
  copies: [],
  more: 0,
  unread: 0,
  skipped: [],
  isComplete: true,
};
const cron = { version: 1, place: '/etc/cron.d/quarterly-report', dismissed: null };
const job = { version: 1, place: 'python3', pid: 812, ports: [8080], dismissed: null };
const root = { place: '/root', reason: 'unreadable', dismissed: null } as const;
const image = { place: '/srv/disk.img', reason: 'too_large', dismissed: null } as const;
const updated = { version: 2, place: '/srv/app/node.env', dismissed: null };

function answer(hosts: readonly Partial<ScanAnswer['hosts'][number]>[], stayingVersion: number | null = 2): ScanAnswer {
  return {
    secret: 'fleet',
    stayingVersion,
    hosts: hosts.map((host, index) => ({ host: `web-${index + 1}`, ...clean, ...host })),
  };
}

describe('rollcall secret scan', () => {
  const scan = (found: ScanAnswer, ...more: readonly string[]) =>
    transcript(['secret', 'scan', 'fleet', ...more], { answers: { scanHosts: found, showScan: found } });

  it('shows what to do about each copy, at 80 columns', async () => {
    const { exit, stdout } = await scan(answer([{ copies: [updated, cron, job] }, {}]));
    expect(exit).toBe(3);
    expect(stdout.split('\n')).toEqual([
      'Found fleet in 2 locations to fix, on 1 host. Follow the steps below.',
      '',
      'HOST   VERSION  FIX      LOCATION',
      'web-1        1  replace  /etc/cron.d/quarterly-report',
      'web-1        1  restart  python3, process 812, port 8080',
      'web-1        2  none     /srv/app/node.env',
      '',
      'Make the process listen on the --to address, and start it like this. If it does',
      'not check the token, replace --listen with --hold.',
      'On web-1:',
      '  rollcall run --secret fleet --listen ADDRESS --to 127.0.0.1:18080 -- PROGRAM',
      '',
      'Rollcall cannot tell which program reads these files. Connect each file that is',
      'in use, on a terminal.',
      'On web-1:',
      '  rollcall service connect /etc/cron.d/quarterly-report',
      '',
      'If nothing uses a copy, dismiss it:',
      '  rollcall secret dismiss fleet web-1:/etc/cron.d/quarterly-report --reason TEXT',
      '',
    ]);
    expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
  });

  it.each([
    ['/srv/site/nginx.conf', true],
    ['/etc/nginx/conf.d/api.conf', true],
    ['/etc/nginx/sites-available/api', true],
    ['/etc/haproxy/haproxy.cfg', true],
    ['/etc/caddy/Caddyfile', true],
    ['/etc/cron.d/nginx', false],
    ['/etc/systemd/system/nginx.service.d/token.conf', false],
  ])('decides whether a copy in %s is a proxy’s old token check: %s', async (place, isCheck) => {
    const { stdout } = await scan(answer([{ copies: [{ ...cron, place }] }]));
    expect([stdout.includes('remove the old check'), stdout.includes('service connect')]).toEqual([isCheck, true]);
  });

  it.each([
    [answer([{ copies: [updated] }]), /^No copies of fleet to fix on 1 searched host\. HOST/],
    [answer([{ copies: [updated], more: 1 }]), /^There may be copies of fleet: .* 0 of 1 host\. HOST/],
    [answer([{ copies: [cron] }, { isComplete: false }]), /^Found .* There may be more: .* 1 of 2 hosts\. HOST/],
    [answer([{ hashes: [{ ...cron, hash: 'bcrypt' }] }]), /^Found fleet in 1 location to fix/],
  ])('leads with the finding: %#', async (found, finding) => {
    expect((await scan(found)).stdout.replaceAll(/\s+/g, ' ')).toMatch(finding);
  });

  it('shows what it searched with --verbose, or if that qualifies the result', async () => {
    const covered = { paths: ['/opt'], files: 5, processes: 2, encodings: [...searchedEncodings] };
    const paths = 'Searched 2 processes, and 5 files in:\n  /opt\n';
    const parts = [paths, 'Encodings: plain, json', 'Not every agent searched these encodings: gzip\n'];
    const shown = async (found: ScanAnswer, ...flags: readonly string[]) => {
      const { stdout } = await scan(found, ...flags);
      return parts.map((part) => stdout.includes(part));
    };
    const withCopy = { covered, copies: [cron] };
    const limited = { covered: { ...covered, encodings: searchedEncodings.filter((name) => name !== 'gzip') } };
    expect(await shown(answer([withCopy]))).toEqual([false, false, false]);
    expect(await shown(answer([withCopy]), '--verbose')).toEqual([true, true, false]);
    expect(await shown(answer([{ covered }]))).toEqual([true, false, false]);
    expect(await shown(answer([withCopy, limited]))).toEqual([false, false, true]);
  });

  it('lists a hash, and exits 0', async () => {
    const { exit, stdout } = await scan(answer([{ hashes: [{ ...cron, hash: 'bcrypt' }] }]));
    expect([exit, stdout]).toEqual([0, expect.stringMatching(/\(bcrypt hash\).*service connect \/etc\/cron/s)]);
  });

  it('ends with the findings on a terminal, and adds their code for a script', async () => {
    const found = answer([{ copies: [cron] }]);
    const answers = { scanHosts: found, showScan: found };
    const person = await transcript(['secret', 'scan', 'fleet'], { answers, terminal: [] });
    const script = await scan(found);
    expect([person.exit, person.stderr.includes('copies_found')]).toEqual([3, false]);
    expect([script.exit, script.stderr.includes('copies_found')]).toEqual([3, true]);
  });

  it('never offers to dismiss a running process', async () => {
    expect((await scan(answer([{ copies: [job, cron] }]))).stdout).toContain(`dismiss fleet web-1:${cron.place} `);
    expect((await scan(answer([{ copies: [job] }]))).stdout).toContain('dismiss fleet HOST:PID ');
  });

  it.each<readonly [string, ScanAnswer, number, string | undefined]>([
    ['nothing is found', answer([{}, {}]), 0, undefined],
    ['only the new version is found', answer([{ copies: [updated] }]), 0, undefined],
    ['a copy is dismissed', answer([{ copies: [{ ...cron, dismissed: 'old' }] }]), 0, undefined],
    ['the old version is found', answer([{ copies: [cron] }]), 3, 'copies_found'],
    ['a copy is found before the first rotation', answer([{ copies: [updated] }], null), 3, 'copies_found'],
    ['there are more copies', answer([{ more: 1 }]), 3, 'copies_found'],
    ['a host is offline', answer([{ isOnline: false, isPending: true }]), 3, 'scan_incomplete'],
    ['a host never answers', answer([{ isPending: true }]), 3, 'scan_incomplete'],
    ['no host has the token', answer([]), 3, 'scan_incomplete'],
    ['a host was never asked', answer([{ searchedAt: null }]), 3, 'scan_incomplete'],
    ['a search timed out', answer([{ isComplete: false }]), 3, 'scan_incomplete'],
    ['a path is unreadable', answer([{ unread: 1, skipped: [root] }]), 3, 'scan_incomplete'],
    [
      'an unreadable path is dismissed',
      answer([{ unread: 1, skipped: [{ ...root, dismissed: 'empty' }] }]),
      0,
      undefined,
    ],
    ['a file is too large', answer([{ unread: 1, skipped: [image] }]), 0, undefined],
  ])('sets the exit code if %s', async (_what, found, exit, code) => {
    const run = await scan(found, '--json');
    expect(run.exit).toBe(exit);
    expect((run.json as { error?: { code: string } }).error?.code).toBe(code);
  });

  it('says how many hosts were not searched because they do not have the token, and exits 0', async () => {
    const { exit, stdout } = await scan({ ...answer([{}]), unassignedHosts: 2 });
    expect(exit).toBe(0);
    expect(stdout).toContain('Not searched: 2 active hosts to which fleet is not assigned.');
    expect(stdout).toContain('rollcall secret assign fleet HOST');
    expect((await scan(answer([{}]))).stdout).not.toContain('Not searched');
  });

  it('does not count a host as searched if its search timed out', async () => {
    expect((await scan(answer([{}, {}]))).stdout).toContain('on 2 searched hosts.');
    const { stdout } = await scan(answer([{}, { isComplete: false }]));
    expect(stdout).toContain('complete on 1 of 2 hosts.');
    expect(stdout).toContain('(timed out): web-2');
  });

  it.each([
    [{ gaps: [{ code: 'path_missing', place: '/opt/jbos' }] }, '/opt/jbos is in `scan_paths`, but does not exist.'],
    [{ gaps: [{ code: 'from_the_future' }] }, 'from the future'],
    [{}, 'Upgrade'],
  ])('does not report an incomplete search with %j as free of copies', async (said, text) => {
    const { exit, stdout } = await scan(answer([{ ...said, isComplete: false, isTimedOut: false }]));
    expect([exit, stdout]).toEqual([3, expect.stringContaining(text)]);
    expect(stdout).not.toMatch(/No copies|timed out/);
  });

  it('sums up protected processes in one line', async () => {
    const init = { place: '/proc/1/environ', reason: 'protected_process', dismissed: null } as const;
    const { stdout } = await scan(answer([{ unread: 40, skipped: [init] }]));
    expect(stdout).toContain('Skipped processes that the agent has no permission to read, on: web-1');
    expect(stdout).not.toContain('/proc');
  });

  it('names what was skipped', async () => {
    const { stdout } = await scan(answer([{ unread: 5, skipped: [root, image] }]));
    expect(stdout).toContain('rollcall secret dismiss fleet web-1:/root --reason TEXT');
    expect(stdout).toMatch(/web-1 +unreadable +\/root\nweb-1 +too large +\/srv\/disk.img\nweb-1 +and 3 more/);
  });

  it('waits for hosts that are online', async () => {
    let calls = 0;
    const showScan = () => {
      calls += 1;
      return answer([{ isPending: calls < 3 }, { isPending: true, isOnline: false }]);
    };
    const { stdout, stderr } = await transcript(['secret', 'scan', 'fleet'], {
      answers: { scanHosts: answer([{ isPending: true }]), showScan },
    });
    expect(calls).toBe(3);
    expect(stderr).toContain('searching web-1');
    expect(stdout).toContain('(offline): web-2');
  });
});

describe('rollcall secret dismiss', () => {
  const dismiss = (copy: string) =>
    transcript(['secret', 'dismiss', 'fleet', copy, '--reason', 'old'], { answers: { dismissCopy: answer([]) } });

  it.each([
    ['web-1:/root/a:b c', { host: 'web-1', place: '/root/a:b c', reason: 'old' }],
    ['web-1:812', { host: 'web-1', place: '812', reason: 'old' }],
  ])('names the copy %s', async (copy, body) => {
    const { exit, asked } = await dismiss(copy);
    expect(exit).toBe(0);
    expect(asked[0]?.body).toEqual(body);
  });

  it.each(['/root/notes', ':812', 'web-1'])('refuses %s', async (copy) => {
    expect(await dismiss(copy)).toMatchObject({ exit: 2, asked: [] });
  });
});

describe('rollcall secret scan --repo', () => {
  const token = 'old-token/0123456789+abcdefgh';
  const key = new Uint8Array(16);
  const digests: TokenDigestsAnswer = {
    key: encodeBase64url(key),
    words: spellingsOf(token).map((text) => ({
      version: 1,
      bytes: text.length,
      digest: encodeBase64url(createHmac('sha256', key).update(text).digest()),
    })),
    guessable: [],
  };
  const version = { scheme: 'token', createdAt: at(-9), verifyUntil: null };
  const secret: SecretRow = {
    name: 'fleet',
    versions: [
      { ...version, version: 1, state: 'previous' },
      { ...version, version: 2, state: 'current' },
    ],
    usedBy: [],
    weak: false,
  };
  const scan = (files: Readonly<Record<string, string>>, given = digests) =>
    transcript(['secret', 'scan', 'fleet', '--repo', '/repo', '--json'], {
      answers: { showSecret: secret, tokenDigests: given },
      files: { '/repo': {}, ...Object.fromEntries(Object.entries(files).map(([path, text]) => [path, { text }])) },
    });

  it('finds the token and references to old versions without uploading anything', async () => {
    const { exit, json, asked, stdout } = await scan({
      '/repo/app.env': `NODE_TOKEN="${token}"`,
      '/repo/secret.yaml': `data:\n  token: ${Buffer.from(token).toString('base64')}\n`,
      '/repo/other.env': `NODE_TOKEN="${token}1"`,
      '/repo/old.tf': 'secrets/fleet/versions/1',
      '/repo/new.tf': 'secrets/fleet/versions/2',
      '/repo/latest.yaml': 'name: fleet\nversion: latest',
    });
    expect(exit).toBe(3);
    expect(json).toMatchObject({
      copies: [
        { path: '/repo/app.env', version: 1 },
        { path: '/repo/secret.yaml', version: 1 },
      ],
      references: [
        { path: '/repo/old.tf', version: '1' },
        { path: '/repo/latest.yaml', version: 'latest' },
      ],
    });
    expect(stdout).not.toContain(token);
    expect(asked.map(({ body }) => body)).toEqual([undefined, undefined]);
  });

  it.each([[[]], [['--verbose']]])('leads with the finding, and names the encodings on request: %j', async (flags) => {
    const { stdout } = await transcript(['secret', 'scan', 'fleet', '--repo', '/repo', ...flags], {
      answers: { showSecret: secret, tokenDigests: digests },
      files: { '/repo': {}, '/repo/a': { text: token } },
    });
    expect(stdout).toMatch(/^Found fleet in 1 location\.\n/);
    expect(stdout.includes('Encodings: plain')).toBe(flags.length > 0);
  });

  it('exits 0 only if the scan is complete', async () => {
    expect(await scan({ '/repo/a': 'x' })).toMatchObject({ exit: 0 });
    expect(await scan({ '/repo/a': 'x' }, { ...digests, guessable: [1] })).toMatchObject({ exit: 3 });
  });

  it('refuses a directory that does not exist', async () => {
    const run = await transcript(['secret', 'scan', 'fleet', '--repo', '/none', '--json'], {
      answers: { showSecret: secret, tokenDigests: digests },
    });
    expect(run).toMatchObject({ exit: 2, json: { error: { code: 'file_unreadable' } } });
  });

  it.each([
    ['fleet:latest', ['latest']],
    ['projects/x/secrets/fleet/versions/12', ['12']],
    ['secret: "fleet"\n    version: "3"', ['3']],
    ['fleet-2:latest my-fleet:latest', []],
    ['the fleet has 300 hosts', []],
  ])('reads references in %j', (text, versions) => {
    expect(findReferences(text, 'fleet')).toEqual(versions);
  });
});
