/** The programs of a host, and the commands for them. */

import { execFileSync } from 'node:child_process';
import { formatFix } from '@rollcall/core/internal/fixes';
import type { PlanAnswer } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';
import { createProgram } from '../../program.ts';
import { groupFindings } from './group-findings.ts';
import { fixOf, type Target } from './target.ts';

const unit = (name: string, source: string, more = {}) => ({ kind: 'unit', name, source, ...more });
const web = (source: string) => unit('web.service', source, { addresses: [':8000', '[::1]:8000'] });
const cron = { kind: 'cron', name: '/etc/cron.d/report:1', source: 'arguments' };
const copies = [
  { secret: 'api', place: '/etc/web.env', readers: [web('environment')] },
  { secret: 'api', place: 'gunicorn', pid: 7, readers: [web('environment')] },
  { secret: 'db', place: '/etc/web/my db.conf', readers: [web('file'), cron] },
  { secret: 'db', place: '/srv/shop/.env', readers: [unit('compose:shop/worker', 'file')] },
  { secret: 'api', place: '/etc/cron.d/report', readers: [cron] },
  { secret: 'db', place: '/etc/cron.d/report', readers: [cron] },
  { secret: 'api', place: '/root/web.env.bak', readers: [] },
  { secret: 'db', place: '/etc/postfix/sasl', readers: [unit('postfix@-.service', 'file')] },
  { secret: 'db', place: '/etc/postfix/sasl.lmdb', fileKind: 'map', readers: [] },
  { secret: 'api', place: '/var/log/web.log', fileKind: 'log', readers: [] },
  { secret: 'api', place: 'tmux', pid: 9, readers: [{ kind: 'process', name: 'tmux', pid: 9, source: 'environment' }] },
  { secret: 'api', place: '/etc/inner.env', innerOf: 'proxy', readers: [unit('inner.service', 'environment')] },
].map((copy) => ({ version: 1, ...copy }));

describe('the findings of a host', () => {
  const { programs, unread, others } = groupFindings(copies);

  it('are one command for each program, with all its secrets', () => {
    expect(programs.map((one) => [formatFix(fixOf(one)), one.secrets.join()])).toEqual([
      ['rollcall service connect compose:shop/worker', 'db'],
      ["rollcall service connect web.service '/etc/web/my db.conf'", 'api,db'],
      ['rollcall service connect /etc/cron.d/report', 'api,db'],
      ["rollcall service connect /etc/postfix/sasl --reload-command '/usr/sbin/postmap lmdb:/etc/postfix/sasl'", 'db'],
    ]);
  });

  it('propose no backup, log, inner token or process without a unit', () => {
    expect([unread.map(({ paths }) => paths.join()), others.map(({ place }) => place)]).toEqual([
      ['/root/web.env.bak'],
      ['/var/log/web.log', 'tmux'],
    ]);
  });

  it('count a child as part of its unit, unless it would keep its copy', () => {
    const othersWith = (more: object) => {
      const child = { kind: 'process', name: 'auth in web.service', source: 'file', ...more };
      return groupFindings([{ secret: 'api', version: 1, place: '/etc/users', readers: [web('file'), child] }]).others;
    };
    expect([othersWith({}).length, othersWith({ isUnconnected: true }).length]).toEqual([0, 1]);
  });

  it('ignore a name that could pass for a flag, or that the search has shortened', () => {
    const odd = [
      { place: '/etc/a', readers: [unit('--force.service', 'file')] },
      { place: '/etc/…/b', readers: [cron] },
    ].map((copy) => ({ secret: 'api', version: 1, ...copy }));
    expect(groupFindings(odd)).toEqual({ programs: [], unread: [], others: odd });
  });

  it('have commands that a shell and the real parser read back', async () => {
    const flags = {
      secret: ['api', 'db'],
      listen: [':80', '[::1]:81'],
      header: ['A'],
      sharePort: true,
      readyPath: ['/?a&b'],
    } as const;
    const targets: Target[] = [...programs, ...unread, { unit: 'web@a.service', paths: ["/it's $(here)"], flags }];
    for (const target of targets) {
      const line = formatFix(fixOf(target)).replace('rollcall', "printf '%s\\n'");
      const words = execFileSync('sh', ['-c', line], { encoding: 'utf8' }).trimEnd().split('\n');
      const parsed: unknown[] = [];
      const program = await createProgram(
        { version: '0' } as never,
        async (_verb, ...rest) => void parsed.push(...rest),
      );
      await program.parseAsync(words, { from: 'user' });
      expect(parsed).toMatchObject([[target.unit ?? [], target.paths].flat(), target.flags ?? {}]);
    }
  });
});

describe('secret scan without a name', () => {
  const searched = {
    isOnline: true,
    isPending: false,
    searchedAt: at(-1),
    more: 0,
    unread: 0,
    skipped: [],
    isComplete: true,
  };
  const plan = (secret: string, more: object = {}): PlanAnswer => ({
    ...{ secret, services: [], listeners: [], senders: [], assumedSenders: [], callers: [] },
    ...{ blockers: [], unverified: [], acceptances: [], duration: { batch: 1, switchMs: 1, observeMs: 1, totalMs: 2 } },
    ...more,
  });
  const scan = (
    found: typeof copies,
    { ofDb, ...more }: Record<string, unknown> & { ofDb?: object } = {},
    ...flags: string[]
  ) => {
    const scanHosts = ({ path }: { path: string }) => {
      const secret = path.split('/')[3] ?? '';
      const own = found
        .filter((one) => one.secret === secret)
        .map(({ secret: _secret, ...one }) => ({ ...one, dismissed: null }));
      return {
        secret,
        stayingVersion: null,
        hosts: ['web-1', 'web-2'].map((host) => ({ host, ...searched, copies: own, ...more })),
      };
    };
    const secrets = ['master', 'api', 'db'].map((name) => ({ name, versions: [] }));
    const planned = [plan('api'), plan('db', ofDb)];
    const answers = {
      listSecrets: { secrets },
      scanHosts,
      planRotation: () => ({ raw: JSON.stringify(planned.shift()) }),
    };
    return transcript(['secret', 'scan', ...flags], { answers });
  };

  it('lists each program once, and has one command for all hosts', async () => {
    const { exit, stdout } = await scan(copies.slice(0, 7));
    expect([exit, stdout.split('\n')]).toMatchInlineSnapshot(`
      [
        3,
        [
          "Asked 2 hosts to search for 2 secrets. Found copies to fix.",
          "",
          "PROGRAM              SECRETS  HOSTS",
          "compose:shop/worker  db       web-1, web-2",
          "web.service          api, db  web-1, web-2",
          "/etc/cron.d/report   api, db  web-1, web-2",
          "",
          "Run as root on web-1, web-2:",
          "  rollcall service connect",
          "",
          "FILE WITHOUT A KNOWN READER  SECRETS  HOSTS",
          "/root/web.env.bak            api      web-1, web-2",
          "",
          "A scan can miss a program that opens its file only briefly.",
          "For each of these files that is in use, run as root on web-1, web-2:",
          "  rollcall service connect /root/web.env.bak",
          "Delete or dismiss the other files, such as backups.",
          "",
          "Then start the rotations:",
          "  rollcall rotation start api db --auto all --ask",
          "",
          "If a program is missing from this list, connect it by name. You can also set the",
          "folders to search with \`scan_paths\` in /etc/rollcall/agent.yaml on its host, as",
          "root. That setting replaces the default folders, so list those too.",
          "",
        ],
      ]
    `);
    expect((await scan(copies, {}, '--json')).json).toMatchObject({
      fixes: [
        { host: 'web-1', command: 'service connect', args: [] },
        { host: 'web-2', command: 'service connect', args: [] },
        { command: 'secret scan', args: ['api'] },
        { command: 'rotation start', args: ['api', 'db', '--auto', 'all', '--ask'] },
      ],
    });
  });

  it('says what comes before the connection of an attached Compose project', async () => {
    const readers = [{ kind: 'unit', name: 'compose:shop/web', source: 'environment', isAttached: true }];
    const found = [{ secret: 'api', version: 1, place: '/srv/shop/.env', readers }];
    expect((await scan(found)).stdout).toMatch(
      /shop\/web on web-1, web-2 yet.*compose up -d.*rollcall service connect\n/s,
    );
    expect((await scan(found, {}, '--json')).json).toHaveProperty('fixes.0.needsPerson', true);
  });

  const refusal = (code: string) => ({ refusal: { code, message: 'No.', hint: 'Wait.', hosts: [] } });
  const blocked = (code: string) => ({ blockers: [{ who: 'db-1', code, since: at(0), verdict: 'blocked' }] });

  it.each<[object, string[]]>([
    [{ kind: 'issued', ...blocked('copy_found') }, ['start api db --auto all --ask']],
    [{ kind: 'encryption_key' }, ['start api db --auto all --ask']],
    [{ kind: 'fixed' }, ['start api --auto all --ask']],
    [{ kind: 'issued_by_hand' }, ['start api --auto all --ask']],
    [refusal('rotation_running'), ['start api --auto all --ask']],
    [refusal('trust_record_unwritable'), ['start api --auto all --ask', 'plan db']],
    [{ kind: 'issued', ...blocked('issuer_silent') }, ['start api --auto all --ask', 'plan db']],
    [{ likelyUse: 'encrypts' }, ['start api --auto all --ask', 'plan db']],
  ])('with nothing to connect, starts only what would rotate: %j', async (ofDb, lines) => {
    const { stdout } = await scan([], { ofDb });
    expect(stdout.match(/(?<=^ {2}rollcall rotation ).*/gm)).toEqual(lines);
  });

  it('reports no copies only after a complete search', async () => {
    const complete = await scan([]);
    const offline = await scan([], { isOnline: false, isPending: true });
    expect([complete.exit, offline.exit]).toEqual([0, 3]);
    expect(complete.stdout).toContain('No copies to fix.');
    expect(offline.stdout).toMatch(/There may be copies.*rollcall secret scan api\n {2}rollcall secret scan db/s);
  });
});
