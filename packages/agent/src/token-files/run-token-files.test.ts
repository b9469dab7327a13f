/** Tests on a real file system what the agent writes, leaves alone, and reports. */
import {
  chmodSync,
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { decodeUtf8 } from '@rollcall/core/bytes';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { fileNames } from './file-formats.ts';
import type { TokenFileStorage } from './ports.ts';
import {
  contentAt,
  FakeProcesses,
  holding,
  makePlace,
  type Place,
  type Running,
  runTokenFiles,
} from './running-token-files.fixture.ts';
import { tokenAssignment, tokenFileConfig, tokenText } from './token-file.fixture.ts';

let place: Place;
const begun: Running[] = [];

beforeEach(() => {
  place = makePlace();
});
afterEach(async () => {
  for (const running of begun.splice(0)) await running.stop();
  place.clear();
});

function run(...given: Parameters<typeof runTokenFiles> extends [Place, ...infer Rest] ? Rest : never): Running {
  const running = runTokenFiles(place, ...given);
  begun.push(running);
  return running;
}

const web = () => tokenFileConfig(place.path);
const one = tokenAssignment({ versions: [1] });
const two = tokenAssignment({ versions: [1, 2], send: 2, revision: 2 });
const names = () => readdirSync(place.directory).sort();
const modeOf = (path: string) => (lstatSync(path).mode & 0o7777).toString(8);
/** The entries that follow the agent's naming scheme. */
const ours = () => names().filter((name) => name.startsWith('.web.rollcall-'));

describe('a token file', () => {
  it('is a link to a new sibling directory that other users cannot read', async () => {
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded', version: 1 });
    expect(lstatSync(place.path).isSymbolicLink()).toBe(true);
    expect(readlinkSync(place.path)).toMatch(/^\.web\.rollcall-[0-9a-f]{16}$/);
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(1), accept: `${tokenText(1)}\n`, version: '1' });
    expect(readdirSync(place.path).sort()).toEqual([...fileNames, 'present', 'current'].sort());
    expect(modeOf(join(place.directory, readlinkSync(place.path)))).toBe('750');
    for (const name of readdirSync(place.path)) expect(modeOf(join(place.path, name))).toBe('640');
    expect(decodeUtf8(running.tokenFiles.states()[0]?.live?.reveal() ?? new Uint8Array())).toBe(tokenText(1));
    expect(running.tokenFiles.states()[0]).not.toHaveProperty('problem');
  });

  it('has the configured mode regardless of the umask', async () => {
    const before = process.umask(0o077);
    try {
      const tokenFiles = [0o400, 0o440, 0o600].map((mode) =>
        tokenFileConfig(join(place.directory, mode.toString(8)), { name: mode.toString(8), mode }),
      );
      const running = run(tokenFiles, [one]);
      for (const { name, path, mode } of tokenFiles) {
        await running.until(name, { state: 'reloaded' });
        expect(modeOf(join(path, 'send'))).toBe(mode.toString(8));
        expect(statSync(path).mode & 0o777).toBe(mode === 0o440 ? 0o750 : 0o700);
      }
    } finally {
      process.umask(before);
    }
  });

  // Skipped without root, because only root can change a file's owner.
  it.skipIf(process.getuid?.() !== 0)('has the configured owner and group, by id or by name', async () => {
    const running = run([tokenFileConfig(place.path, { owner: '12345', group: 'nogroup' })], [one]);
    await running.until('web', { state: 'reloaded' });
    const nogroup = /^nogroup:[^:]*:(\d+)/m.exec(readFileSync('/etc/group', 'utf8'))?.[1];
    for (const path of [`${place.path}/.`, `${place.path}/send`, `${place.path}/accept`]) {
      expect(statSync(path)).toMatchObject({ uid: 12_345, gid: Number(nogroup) });
    }
  });

  it('with an unknown owner is not written until the owner is corrected', async () => {
    const running = run([tokenFileConfig(place.path, { owner: 'no-such-account' })], [one]);
    await running.until('web', { state: 'unwritten', version: null, problem: 'token_file_owner_unknown' });
    expect(names()).toEqual([]);
    running.tokenFiles.configure([web()]);
    await running.until('web', { state: 'reloaded' });
  });

  it('is not written if changing its owner is not permitted', async () => {
    const files: TokenFileStorage = {
      ...systemTokenFileStorage,
      setPermissions: async (path, permissions) => {
        if (permissions.gid !== undefined) throw Object.assign(new Error('not permitted'), { code: 'EPERM' });
        return systemTokenFileStorage.setPermissions(path, permissions);
      },
    };
    const running = run([tokenFileConfig(place.path, { group: '0' })], [one], { files });
    await running.until('web', { state: 'unwritten', problem: 'token_file_owner_refused' });
    expect(names()).toEqual([]);
    running.tokenFiles.configure([web()]);
    await running.until('web', { state: 'reloaded' });
  });

  it('switches to new content and keeps only the previous directory', async () => {
    const running = run([web()], [one]);
    await running.until('web', { version: 1 });
    const first = readlinkSync(place.path);
    running.tokenFiles.hold(holding(two));
    await running.until('web', { version: 2, state: 'reloaded' });
    expect(contentAt(place.path)).toMatchObject({ accept: `${tokenText(2)}\n${tokenText(1)}\n`, version: '2' });
    expect(readdirSync(join(place.directory, first))).toContain('send');
    running.tokenFiles.hold(holding(tokenAssignment({ versions: [2], revision: 3 })));
    await expect.poll(() => contentAt(place.path)).toMatchObject({ accept: `${tokenText(2)}\n` });
    await expect.poll(() => existsSync(join(place.directory, first))).toBe(false);
    expect(names()).toHaveLength(3);
  });

  it('removes the previous directory when the permissions change', async () => {
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded' });
    running.tokenFiles.configure([{ ...web(), mode: 0o600 }]);
    await running.until('web', { state: 'reloaded' });
    expect(ours().map((name) => statSync(join(place.directory, name, 'send')).mode & 0o777)).toEqual([0o600]);
  });

  it('waits for a secret that the host does not have, and keeps existing files', async () => {
    const running = run([web()], []);
    await running.until('web', { state: 'unwritten', version: null, live: null });
    expect(running.tokenFiles.states()[0]).not.toHaveProperty('problem');
    running.tokenFiles.hold(holding(one));
    await running.until('web', { state: 'reloaded', version: 1 });
    running.tokenFiles.hold(holding());
    await running.nextMinute();
    await running.until('web', { state: 'reloaded', version: 1 });
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(1) });
  });

  it('is not rewritten at startup if unchanged', async () => {
    const first = run([web()], [one]);
    await first.until('web', { state: 'reloaded' });
    await first.stop();
    const target = readlinkSync(place.path);
    const second = run([web()], [one]);
    await second.until('web', { state: 'reloaded', version: 1 });
    await second.nextMinute();
    expect(readlinkSync(place.path)).toBe(target);
    expect(second.log.map(({ message }) => message)).not.toContain('a token file was written');
  });

  it('is adopted if its record is missing', async () => {
    const first = run([web()], [one]);
    await first.until('web', { state: 'reloaded' });
    await first.stop();
    rmSync(join(place.state, 'tokenFiles.json'));
    const second = run([web()], [two]);
    await second.until('web', { state: 'reloaded', version: 2 });
    expect(ours()).toHaveLength(2);
  });
});

describe('a template', () => {
  const withTemplate = (template: string) => tokenFileConfig(place.path, { template });

  it('is rendered, and removed along with the other files', async () => {
    const template = join(place.state, 'app.conf.tmpl');
    writeFileSync(template, 'token={{send}}\n');
    const running = run([withTemplate(template)], [one]);
    await running.until('web', { state: 'reloaded' });
    expect(contentAt(place.path)?.['app.conf']).toBe(`token=${tokenText(1)}\n`);
    writeFileSync(template, 'secret={{send}}\n');
    await running.nextMinute();
    await expect.poll(() => contentAt(place.path)?.['app.conf']).toBe(`secret=${tokenText(1)}\n`);
    running.tokenFiles.configure([web()]);
    await expect.poll(() => contentAt(place.path), { timeout: 10_000 }).not.toHaveProperty('app.conf');
    running.tokenFiles.hold(holding({ ...one, revision: 2, accept: [], send: 0 }));
    await running.until('web', { problem: 'token_file_dropped' });
    expect(names()).toHaveLength(2);
    expect(JSON.stringify(contentAt(place.path))).not.toContain(tokenText(1));
  });

  describe('that has become unusable', () => {
    const broken = { state: 'unwritten', problem: 'token_file_template_unusable' } as const;
    const revoking = tokenAssignment({ versions: [2], revision: 3 });
    const reload = { by: 'command', command: ['tell'], timeoutMs: 1_000 } as const;

    async function breakTemplate() {
      const template = join(place.state, 'app.conf.tmpl');
      const processes = new FakeProcesses();
      const start = (held = one) => run([{ ...withTemplate(template), reload }], [held], { processes });
      const repair = () => writeFileSync(template, 'allow {{accept}}\n');
      repair();
      const running = start();
      await running.until('web', { state: 'reloaded' });
      rmSync(template);
      running.tokenFiles.hold(holding(two));
      await running.until('web', { ...broken, version: 1 });
      return { running, processes, start, repair };
    }

    it('does not delay a revocation, which uses the last usable template', async () => {
      const { running, processes } = await breakTemplate();
      running.tokenFiles.hold(holding(revoking));
      await expect.poll(() => processes.ran).toHaveLength(2);
      await running.nextMinute();
      await running.until('web', { ...broken, version: 2 });
      expect(contentAt(place.path)).toMatchObject({
        accept: `${tokenText(2)}\n`,
        'app.conf': `allow ${tokenText(2)}\n`,
      });
    });

    it('is left out of a revocation after a restart, and the reload waits for the repair', async () => {
      const { running: first, processes, start, repair } = await breakTemplate();
      await first.stop();
      const running = start(revoking);
      await running.until('web', { ...broken, version: 2 });
      await running.nextMinute();
      await running.until('web', broken);
      expect(JSON.stringify(contentAt(place.path))).not.toContain(tokenText(1));
      expect(processes.ran).toHaveLength(1);
      repair();
      await running.nextMinute();
      await running.until('web', { state: 'reloaded', version: 2 });
      expect([contentAt(place.path)?.['app.conf'], processes.ran.length]).toEqual([`allow ${tokenText(2)}\n`, 2]);
    });
  });

  it('is refused if other users can modify it, because it could expose any file', async () => {
    const template = join(place.directory, 'app.conf.tmpl');
    writeFileSync(template, '{{send}}');
    chmodSync(template, 0o666);
    const running = run([withTemplate(template)], [one]);
    await running.until('web', { state: 'unwritten', problem: 'token_file_template_unusable' });
    expect(running.tokenFiles.states()[0]?.cause).toContain('chmod go-w');
    chmodSync(template, 0o644);
    await running.nextMinute();
    await running.until('web', { state: 'reloaded' });
  });
});

describe('a token file changed outside the agent', () => {
  const changes: readonly (readonly [string, () => void])[] = [
    ['by editing a file', () => writeFileSync(join(place.path, 'send'), 'another-token-altogether')],
    ['by adding a file', () => writeFileSync(join(place.path, 'extra'), '')],
    ['by chmod on a file', () => chmodSync(join(place.path, 'send'), 0o644)],
    ['by chmod on its directory', () => chmodSync(`${place.path}/.`, 0o755)],
    ['by redirecting its link', () => turn('/etc')],
    ['by breaking its link', () => turn('nothing')],
  ];
  function turn(target: string): void {
    unlinkSync(place.path);
    symlinkSync(target, place.path);
  }
  const snapshot = () =>
    JSON.stringify([
      readlinkSync(place.path),
      names(),
      ...names().map((name) => lstatSync(join(place.directory, name)).mtimeMs),
    ]);

  it.each(changes)('%s is reported, left alone, and rewritten at the next revision', async (_what, change) => {
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded' });
    change();
    const changed = snapshot();
    await running.nextMinute();
    await running.until('web', { state: 'drifted', problem: 'token_file_drifted' });
    await running.nextMinute();
    expect(snapshot()).toBe(changed);
    // The same content with a later revision.
    running.tokenFiles.hold(holding({ ...one, revision: 2 }));
    await running.until('web', { state: 'reloaded', version: 1 });
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(1) });
  });

  it('while the agent was stopped is reported at startup', async () => {
    const first = run([web()], [one]);
    await first.until('web', { state: 'reloaded' });
    await first.stop();
    writeFileSync(join(place.path, 'send'), ' another-token-altogether\n');
    const second = run([web()], [one]);
    await second.until('web', { state: 'drifted', version: null });
    // The report has the trimmed token that programs actually read.
    expect(decodeUtf8(second.tokenFiles.states()[0]?.live?.reveal() ?? new Uint8Array())).toBe(
      'another-token-altogether',
    );
  });

  it('is rewritten once the link is deleted', async () => {
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded' });
    writeFileSync(join(place.path, 'send'), 'another-token-altogether');
    await running.nextMinute();
    await running.until('web', { state: 'drifted' });
    unlinkSync(place.path);
    await running.clock.advance(2_000);
    await running.until('web', { state: 'reloaded', version: 1 });
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(1) });
    expect(ours().length).toBeLessThanOrEqual(2);
  });

  it('to a newer version is kept until a confirmed assignment shows that the hub has reached that version', async () => {
    const first = run([web()], [tokenAssignment({ versions: [2], send: 2, revision: 2 })]);
    await first.until('web', { state: 'reloaded', version: 2 });
    await first.stop();
    unlinkSync(join(place.state, 'tokenFiles.json'));
    const second = run([web()], [one]);
    await second.until('web', { problem: 'token_file_newer' });
    second.tokenFiles.confirm();
    await second.nextMinute();
    await second.until('web', { problem: 'token_file_newer' });
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(2) });
    await second.stop();
    // A hub that was restored to the accept phase knows version 2, but not that version 1 is disabled.
    const third = run([web()], [tokenAssignment({ versions: [2, 1], send: 1, revision: 3 })]);
    third.tokenFiles.confirm();
    await third.nextMinute();
    await third.until('web', { problem: 'token_file_newer' });
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(2) });
    await third.stop();
    const fourth = run([web()], [tokenAssignment({ versions: [3, 1], send: 1, revision: 6 })]);
    await fourth.until('web', { problem: 'token_file_newer' });
    fourth.tokenFiles.confirm();
    await fourth.until('web', { state: 'reloaded', version: 1 });
  });

  it('to a higher version of another hub is replaced once the new hub has answered, without a gap', async () => {
    const first = run([web()], [tokenAssignment({ versions: [3], revision: 9 })]);
    await first.until('web', { state: 'reloaded', version: 3 });
    await first.stop();
    unlinkSync(join(place.state, 'tokenFiles.json'));
    const removed: string[] = [];
    const remove = (path: string) => {
      removed.push(path);
      return systemTokenFileStorage.remove(path);
    };
    const joined = run([web()], [], { hubRoot: new Uint8Array(32), files: { ...systemTokenFileStorage, remove } });
    joined.tokenFiles.confirm();
    await joined.nextMinute();
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(3) });
    joined.tokenFiles.hold(holding(one));
    await joined.until('web', { state: 'reloaded', version: 1 });
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(1), version: '1' });
    expect(removed).not.toContain(place.path);
  });
});

describe('a foreign entry', () => {
  it.each([
    ['a file', () => writeFileSync(place.path, 'mine'), () => readFileSync(place.path, 'utf8')],
    [
      'a directory',
      () => {
        mkdirSync(place.path);
        writeFileSync(join(place.path, 'send'), 'mine');
      },
      () => readFileSync(join(place.path, 'send'), 'utf8'),
    ],
    ['a link', () => symlinkSync('mine', place.path), () => readlinkSync(place.path)],
  ] as const)('(%s) is kept, and blocks the token file until it is moved', async (_what, make, read) => {
    make();
    const running = run([web()], [one]);
    await running.until('web', { state: 'unwritten', version: null, problem: 'token_file_in_the_way' });
    running.tokenFiles.hold(holding(two));
    await running.nextMinute();
    expect(read()).toBe('mine');
    expect(ours()).toEqual([]);
    renameSync(place.path, join(place.directory, 'moved'));
    await running.nextMinute();
    await running.until('web', { state: 'reloaded', version: 2 });
  });

  it('is kept if it replaced a token file', async () => {
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded' });
    unlinkSync(place.path);
    writeFileSync(place.path, 'mine');
    running.tokenFiles.hold(holding(two));
    await running.until('web', { state: 'unwritten', problem: 'token_file_in_the_way' });
    expect(readFileSync(place.path, 'utf8')).toBe('mine');
  });

  it('next to a token file is kept, while crash leftovers are removed', async () => {
    const leftover = join(place.directory, '.web.rollcall-0123456789abcdef');
    const kept = [
      '.web.rollcall-0123456789abcdeg',
      '.web.rollcall-fedcba9876543210',
      '.web2.rollcall-0123456789abcdef',
      '.web.rollcall-0123456789ABCDEF',
      'web.rollcall-0123456789abcdef',
    ];
    for (const path of [leftover, ...kept.map((name) => join(place.directory, name))]) mkdirSync(path);
    writeFileSync(join(leftover, 'send'), 'old');
    // A directory with our naming scheme that contains a foreign file.
    writeFileSync(join(place.directory, '.web.rollcall-fedcba9876543210', 'send'), '');
    writeFileSync(join(place.directory, '.web.rollcall-fedcba9876543210', 'notes'), '');
    symlinkSync('/etc', join(place.directory, '.web.rollcall-aaaaaaaaaaaaaaaa'));
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded' });
    await expect.poll(() => existsSync(leftover)).toBe(false);
    for (const name of kept) expect(existsSync(join(place.directory, name))).toBe(true);
    expect(readdirSync(join(place.directory, '.web.rollcall-fedcba9876543210'))).toHaveLength(2);
    expect(existsSync('/etc/passwd')).toBe(true);
    expect(names()).toContain('.web.rollcall-aaaaaaaaaaaaaaaa');
  });
});

describe('the directory of a token file', () => {
  it('may be deleted and recreated', async () => {
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded' });
    const away = `${place.directory}.away`;
    renameSync(place.directory, away);
    await running.nextMinute();
    await running.until('web', { state: 'unwritten', version: null, problem: 'token_file_parent_missing', live: null });
    expect(existsSync(place.directory)).toBe(false);
    mkdirSync(place.directory);
    await running.nextMinute();
    await running.until('web', { state: 'reloaded', version: 1 });
    rmSync(away, { recursive: true });
  });

  it.each([0o777, 0o775, 0o757, 0o1777])('is refused if other users can write to it: %o', async (mode) => {
    chmodSync(place.directory, mode);
    const running = run([web()], [one]);
    await running.until('web', { state: 'unwritten', problem: 'token_file_parent_unsafe' });
    expect(names()).toEqual([]);
    chmodSync(place.directory, 0o755);
    await running.nextMinute();
    await running.until('web', { state: 'reloaded' });
  });

  // Skipped without root, because only root can change a directory's owner.
  it.skipIf(process.getuid?.() !== 0)(
    'is refused if the owner of an ancestor could replace it with a link',
    async () => {
      const home = join(place.directory, 'alice');
      mkdirSync(join(home, 'etc'), { recursive: true });
      chownSync(home, 1_000, 1_000);
      // The owner could do this right after the agent's check.
      const elsewhere = join(place.directory, 'cron.d');
      mkdirSync(elsewhere);
      renameSync(join(home, 'etc'), join(home, 'away'));
      symlinkSync(elsewhere, join(home, 'etc'));
      const running = run([tokenFileConfig(join(home, 'etc', 'web'))], [one]);
      await running.until('web', { state: 'unwritten', problem: 'token_file_parent_unsafe' });
      expect(running.tokenFiles.states()[0]?.cause).toContain(home);
      expect(readdirSync(elsewhere)).toEqual([]);
      chownSync(home, 0, 0);
      await running.nextMinute();
      await running.until('web', { state: 'reloaded' });
      expect(readdirSync(elsewhere)).toContain('web');
    },
  );
});

describe('a write that fails', () => {
  it.each([
    ['ENOSPC', 'token_file_disk_full'],
    ['EDQUOT', 'token_file_disk_full'],
    ['EROFS', 'token_file_unwritable'],
    ['EIO', 'token_file_unwritable'],
  ] as const)('with %s keeps the old content and is retried with backoff', async (code, problem) => {
    let isBroken = false;
    let tries = 0;
    const files: TokenFileStorage = {
      ...systemTokenFileStorage,
      create: async (path, mode) => {
        if (!isBroken || path.startsWith(place.state)) return systemTokenFileStorage.create(path, mode);
        if (path.endsWith('/send')) tries += 1;
        const file = await systemTokenFileStorage.create(path, mode);
        return { ...file, write: () => Promise.reject(Object.assign(new Error('no'), { code })) };
      },
    };
    const running = run([web()], [one], { files });
    await running.until('web', { state: 'reloaded' });
    const before = contentAt(place.path);
    isBroken = true;
    running.tokenFiles.hold(holding(two));
    await running.until('web', { state: 'unwritten', version: 1, problem });
    expect(contentAt(place.path)).toEqual(before);
    expect(ours()).toHaveLength(1);
    await running.nextMinute();
    // The delay doubles from 1 s up to 60 s.
    expect(tries).toBeGreaterThan(1);
    expect(tries).toBeLessThan(10);
    isBroken = false;
    await running.nextMinute();
    await running.until('web', { state: 'reloaded', version: 2 });
    expect(running.tokenFiles.states()[0]).not.toHaveProperty('problem');
  });

  it('to store its record leaves the path unchanged', async () => {
    let isBroken = true;
    const files: TokenFileStorage = {
      ...systemTokenFileStorage,
      rename: async (from, to) => {
        if (isBroken && to.startsWith(place.state)) throw Object.assign(new Error('no'), { code: 'EIO' });
        return systemTokenFileStorage.rename(from, to);
      },
    };
    const running = run([web()], [one], { files });
    await running.until('web', { state: 'unwritten', problem: 'token_file_record_unusable' });
    expect(names()).toEqual([]);
    isBroken = false;
    await running.nextMinute();
    await running.until('web', { state: 'reloaded' });
  });

  it('for one token file does not block another', async () => {
    writeFileSync(place.path, 'mine');
    const other = tokenFileConfig(join(place.directory, 'other'), { name: 'other' });
    const running = run([web(), other], [one]);
    await running.until('web', { problem: 'token_file_in_the_way' });
    await running.until('other', { state: 'reloaded' });
  });

  it('on an unreadable record reports it and changes nothing', async () => {
    writeFileSync(join(place.state, 'tokenFiles.json'), '{"format":1,"tokenFiles":[{]}');
    const running = run([web()], [one]);
    await running.until('web', { state: 'unwritten', problem: 'token_file_record_unusable' });
    expect(names()).toEqual([]);
    rmSync(join(place.state, 'tokenFiles.json'));
    await running.nextMinute();
    await running.until('web', { state: 'reloaded' });
  });
});

describe('a token file that has not been checked yet', () => {
  it('is reported as unwritten, so that the hub waits for it', async () => {
    const running = run([web()], [one]);
    expect(running.tokenFiles.states()).toEqual([
      {
        name: 'web',
        checksTokens: false,
        path: place.path,
        secret: one.secret,
        version: null,
        revision: null,
        state: 'unwritten',
        live: null,
      },
    ]);
    await running.until('web', { state: 'reloaded', revision: one.revision });
    running.tokenFiles.configure([]);
    expect(running.tokenFiles.states()).toEqual([]);
  });
});

describe('a changed configuration', () => {
  it('applies without a restart: a new mode, an added file, a removed file', async () => {
    const running = run([web()], [one]);
    await running.until('web', { state: 'reloaded' });
    const other = tokenFileConfig(join(place.directory, 'other'), { name: 'other' });
    running.tokenFiles.configure([tokenFileConfig(place.path, { mode: 0o400 }), other]);
    await running.until('other', { state: 'reloaded' });
    await expect.poll(() => modeOf(join(place.path, 'send'))).toBe('400');
    running.tokenFiles.configure([other]);
    await expect.poll(() => running.tokenFiles.states().map(({ name }) => name)).toEqual(['other']);
    // A program may still read the files, so deleting them is up to the operator.
    expect(contentAt(place.path)).toMatchObject({ send: tokenText(1) });
  });
});
