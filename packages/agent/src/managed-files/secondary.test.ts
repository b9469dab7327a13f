/** The secondary of a managed file, on a real file system. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import type { Assignment } from '@rollcall/core/seal';
import { FakeClock } from '@rollcall/core/testing';
import { readAgentConfig, type TokenFileConfig } from '@rollcall/protocol';
import { describe, expect, it, onTestFinished } from 'vitest';
import { withFile } from '../adapters/managed-files/with-file.ts';
import { searchHost } from '../adapters/scan/search-host.ts';
import { searchedPlaces } from '../adapters/scan/searched-places.ts';
import { systemProcesses } from '../adapters/system/system-processes.ts';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { createFileWatches } from '../adapters/token-files/watch-file.ts';
import { tokenAssignment, tokenText } from '../token-files/token-file.fixture.ts';
import { approvePlaces } from './approve-places.ts';
import { createManagedDestination } from './managed-destination.ts';
import { replaceTogether } from './open-file.ts';
import { renderTrial } from './trial-contents.ts';

const isRoot = process.getuid?.() === 0;
const sending = (...versions: number[]) => tokenAssignment({ versions });
/** In the texts of these tests, `<1>` stands for version 1 of the token. */
const expand = (text: string) => text.replaceAll(/<(\d)>/g, (_, version: string) => tokenText(Number(version)));
const shorten = (text: string) => text.replaceAll(/token-of-version-(\d)-{5}/g, '<$1>');

/** `secondary` is the setting. By default, it is a file that begins empty. */
function manage(text: string, { secondary = '', isEmptyWhenIdle = false } = {}) {
  const directory = fs.realpathSync(fs.mkdtempSync(`${tmpdir()}/rollcall-secondary-`));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  const folder = `${directory}/app`;
  const state = `${directory}/state`;
  const path = `${folder}/primary`;
  const secondPath = `${folder}/secondary`;
  for (const one of [folder, state]) fs.mkdirSync(one, 0o700);
  fs.writeFileSync(path, expand(text), { mode: 0o640 });
  if (secondary === '') fs.writeFileSync(secondPath, '', { mode: 0o640 });
  const settings = { in_place: true, secondary: secondary || secondPath, secondary_empty: isEmptyWhenIdle };
  const yaml = JSON.stringify({ token_files: [{ name: 'app', path, secret: 'fleet', ...settings }] });
  const entry = readAgentConfig({ file: 'agent.yaml', text: yaml }, {}).tokenFiles?.[0] as TokenFileConfig;
  const { approval } = approvePlaces(path, fs.readFileSync(path), { ...sending(1), secondary: entry.secondary }, {});
  const config = { ...entry, approval };
  const clock = new FakeClock();
  const ports = {
    ...{ files: systemTokenFileStorage, processes: systemProcesses, withFile, clock, directory: state },
    ...{ watchFile: createFileWatches(clock, AbortSignal.abort()), log: { warn() {} }, claimsOf: () => [] },
  };
  let destination = createManagedDestination(ports as never, 'id');
  const read = (file = path) => shorten(fs.readFileSync(file, 'utf8'));
  async function put(held: Assignment) {
    await destination.refresh();
    const assignments = new Map([['fleet', held]]);
    const stored = await destination.put(config, { assignments, isConfirmed: true, mayWrite: true });
    return stored === 'later' ? expect.unreachable() : stored.status;
  }
  return {
    ...{ folder, state, path, secondPath, config, read, put },
    restartAgent() {
      destination = createManagedDestination(ports as never, 'id');
    },
    /** Applies the assignment, which must succeed. Returns the primary, and then the secondary file if there is one. */
    async after(...versions: number[]): Promise<string[]> {
      const { state: result, problem, cause, hasSecondary } = await put(sending(...versions));
      expect({ result, problem, cause, hasSecondary }).toEqual({ result: 'reloaded', hasSecondary: true });
      return secondary === '' ? [read(), read(secondPath)] : [read()];
    },
  };
}
type Managed = ReturnType<typeof manage>;

/** The accepted versions of each step, with the sent one first: a rotation, and then one that is rolled back. */
const STEPS = [[1], [1, 2], [2, 1], [2], [2, 3], [3, 2], [2, 3], [2]] as const;

describe('a secondary file', () => {
  it.each([
    ['a token and a newline', '<P>\n', '<S>\n'],
    ['no final newline', '<P>', '<S>'],
    ['CRLF', '<P>\r\n', '<S>\r\n'],
    ['a byte order mark', '\ufeff<P>\r\n', '<S>'],
    ['other settings', 'PORT=1\nTOKEN="<P>"\n', '<S>'],
  ])('contains the other accepted version, or else repeats a primary with %s', async (_what, primary, secondary) => {
    const file = manage(primary.replace('<P>', '<1>'));
    for (const versions of STEPS) {
      const [send, other = send] = versions;
      const expected = [primary.replace('<P>', `<${send}>`), secondary.replace('<S>', `<${other}>`)];
      expect(await file.after(...versions)).toEqual(expected);
    }
    expect(fs.readdirSync(file.folder)).toEqual(['primary', 'secondary']);
    expect(fs.statSync(file.secondPath).mode).toBe(fs.statSync(file.path).mode);
  });

  it('is empty between rotations with secondary_empty', async () => {
    const file = manage('<1>\n', { isEmptyWhenIdle: true });
    for (const versions of STEPS) {
      const [send, other] = versions;
      expect(await file.after(...versions)).toEqual([`<${send}>\n`, other ? `<${other}>\n` : '']);
    }
  });

  it('loses the old version after a leak, even across a restart of the agent', async () => {
    const file = manage('<1>\n');
    await file.after(1, 2);
    file.restartAgent();
    expect(await file.after(3)).toEqual(['<3>\n', '<3>\n']);
  });

  it('is not replaced while it is up to date', async () => {
    const file = manage('<1>\n');
    await file.after(2, 1);
    const { ino, ctimeMs } = fs.statSync(file.secondPath);
    file.restartAgent();
    await file.after(2, 1);
    expect(fs.statSync(file.secondPath)).toMatchObject({ ino, ctimeMs });
  });

  it.each([
    ['emptied it', ''],
    ['written a disabled version into it', '<1>\n'],
    ['saved it with a byte order mark', '\ufeff<3>\r\n'],
  ])('is repaired after a tool has %s', async (_what, text) => {
    const file = manage('<1>\n');
    for (const versions of STEPS.slice(0, 5)) await file.after(...versions);
    fs.writeFileSync(file.secondPath, expand(text));
    expect(await file.after(2, 3)).toEqual(['<2>\n', '<3>\n']);
  });

  /** Each damage must stop the rotation, and leave both files as they are. Replacing the secondary resolves it. */
  async function expectRefusal(damage: (file: Managed) => void, cause: string): Promise<void> {
    const file = manage('<1>\n');
    await file.after(1);
    damage(file);
    const readSecondary = () => fs.existsSync(file.secondPath) && file.read(file.secondPath);
    const before = readSecondary();
    expect(await file.put(sending(1, 2))).toMatchObject({
      problem: 'managed_file_secondary_unusable',
      cause: expect.stringContaining(cause),
    });
    expect([file.read(), readSecondary()]).toEqual(['<1>\n', before]);
    fs.rmSync(file.secondPath, { force: true });
    fs.writeFileSync(file.secondPath, '', { mode: 0o600 });
    expect(await file.after(1, 2)).toEqual(['<1>\n', '<2>\n']);
  }

  it.each<[string, (file: Managed) => void]>([
    ['contains an unknown value', ({ secondPath }) => fs.writeFileSync(secondPath, 'the-token-of-a-partner\n')],
    ['is readable by more users', ({ secondPath }) => fs.chmodSync(secondPath, 0o644)],
    ['does not exist', ({ secondPath }) => fs.rmSync(secondPath)],
    ['has another hard link', ({ secondPath }) => fs.linkSync(secondPath, `${secondPath}.bak`)],
    [
      'contains a symbolic link',
      ({ secondPath }) => {
        fs.renameSync(secondPath, `${secondPath}.real`);
        fs.symlinkSync(`${secondPath}.real`, secondPath);
      },
    ],
  ])('is refused with the cause: %s', (cause, damage) => expectRefusal(damage, cause));

  // Skipped where the test is not root: only root can give a file away.
  it.runIf(isRoot)('is refused if it has another owner', () =>
    expectRefusal(({ secondPath }) => fs.chownSync(secondPath, 1234, 0), 'has a different owner'),
  );

  // Skipped where the test is not root: only root can give a file away.
  it.runIf(isRoot)('is refused if another group can read it', () =>
    expectRefusal(({ secondPath }) => fs.chownSync(secondPath, 0, 5678), 'is readable by more users'),
  );

  it('does not keep a leaked version in the primary while it is unusable', async () => {
    const file = manage('<1>\n');
    await file.after(1);
    fs.rmSync(file.secondPath);
    await file.put(sending(2));
    expect(file.read()).toBe('<2>\n');
    expect((await file.put(sending(2))).problem).toBe('managed_file_secondary_unusable');
  });

  it('keeps the primary unchanged too if it cannot be replaced', async () => {
    const file = manage('<1>\n');
    await file.after(1, 2);
    const writer = fs.openSync(file.secondPath, 'a');
    expect((await file.put(sending(2, 1))).problem).toBe('managed_file_unusable');
    fs.closeSync(writer);
    expect([file.read(), file.read(file.secondPath)]).toEqual(['<1>\n', '<2>\n']);
    expect(await file.after(2, 1)).toEqual(['<2>\n', '<1>\n']);
  });

  it('keeps the primary unchanged too if someone edits it during the swap', async () => {
    const { path, secondPath, read, folder } = manage('<1>\n');
    const isReplaced = await withFile(path, (primary) =>
      withFile(secondPath, (secondary) => {
        fs.writeFileSync(secondPath, 'edited');
        return replaceTogether([primary, secondary].map((file) => ({ file, content: Buffer.from('new') })));
      }),
    );
    expect([isReplaced, read(), read(secondPath)]).toEqual([false, '<1>\n', 'edited']);
    expect(fs.readdirSync(folder)).toEqual(['primary', 'secondary']);
  });

  it('is not reported as a stray copy, unlike a backup beside it', async () => {
    const file = manage('<1>\n');
    await file.after(2, 1);
    fs.copyFileSync(file.secondPath, `${file.secondPath}.bak`);
    const units = [{ unit: 'app.service', files: [file.path] }];
    const settings = { scanPaths: [file.folder], tokenFiles: [file.config], units };
    const places = await searchedPlaces(file.state, settings as never);
    const tokens = [{ secret: 'fleet', version: 1, text: tokenText(1), use: 'outgoing' as const }];
    const found: string[] = [];
    searchHost({ ...places, tokens, processes: 'none' }, { maxMs: 60_000 }, ({ place }) => found.push(place));
    expect(found).toEqual([`${file.secondPath}.bak`]);
    expect(places.units).toEqual([{ unit: 'app.service', files: [file.path, file.secondPath] }]);
  });
});

describe('a secondary variable', () => {
  // biome-ignore format: a table
  const files = [
    ['an env file', 'OLD', 'TOKEN=<P>\nOLD=<S>\nPORT=1\n'],
    ['no final newline', 'OLD', 'TOKEN=<P>\nOLD=<S>'],
    ['CRLF', 'OLD', 'TOKEN=<P>\r\nOLD=<S>\r\nPORT=1\r\n'],
    ['a byte order mark before it', 'OLD', '\ufeffOLD=<S>\nTOKEN=<P>\n'],
    ['quotes, export and a comment', 'OLD', `export TOKEN='<P>'\nexport OLD="<S>" # for rotations\n`],
    ['a longer name beside it', 'OLD', 'TOKEN=<P>\nOLD=<S>\nVERY_OLD=\nOLDER=\n# OLD=\n'],
    ['YAML', 'old_token', 'auth:\n  token: "<P>"\n  old_token: "<S>"\n'],
    ['YAML without quotes', 'old_token', 'token: <P>\nold_token: <S>\nport: 1\n'],
    ['JSON', 'oldToken', '{\n  "oldToken": "<S>",\n  "token": "<P>"\n}\n'],
    ['an INI file', 'old-token', '[auth]\ntoken = <P>\nold-token = <S>\n'],
    ['a properties file', 'auth.old', 'auth.token=<P>\nauth.old=<S>\n'],
  ] as const;
  const fill = (text: string, send: number, other?: number) =>
    text.replace('<P>', `<${send}>`).replace('<S>', other ? `<${other}>` : '');

  it.each(files)('contains the other version, or else repeats the primary, with %s', async (_what, secondary, text) => {
    const file = manage(fill(text, 1), { secondary });
    for (const versions of STEPS) {
      const [send, other = send] = versions;
      expect(await file.after(...versions)).toEqual([fill(text, send, other)]);
    }
  });

  it.each(files)('is empty between rotations with secondary_empty, with %s', async (_what, secondary, text) => {
    const file = manage(fill(text, 1, 1), { secondary, isEmptyWhenIdle: true });
    for (const versions of STEPS) {
      const [send, other] = versions;
      expect(await file.after(...versions)).toEqual([fill(text, send, other)]);
    }
  });

  it.each([
    ['has been removed', 'TOKEN=<1>\n'],
    ['contains an unknown value', 'TOKEN=<1>\nOLD=the-token-of-a-partner\n'],
  ])('stops the rotation in accept if it %s', async (_what, edited) => {
    const file = manage('TOKEN=<1>\nOLD=<1>\n', { secondary: 'OLD' });
    await file.after(1);
    fs.writeFileSync(file.path, expand(edited));
    expect((await file.put(sending(1, 2))).problem).toMatch(/^managed_file_/);
    expect(file.read()).toBe(edited);
    fs.writeFileSync(file.path, expand('TOKEN=<1>\nOLD=\n'));
    expect(await file.after(1, 2)).toEqual(['TOKEN=<1>\nOLD=<2>\n']);
  });
});

describe('a list', () => {
  // biome-ignore format: a table
  it.each([
    ['list:comma', 'TOKENS=<P>\n', 'TOKENS=<P>,<S>\n'],
    ['list:comma', '\ufeffTOKENS="partner,<P>,other"\r\n', '\ufeffTOKENS="partner,<P>,<S>,other"\r\n'],
    ['list:comma:ACCEPTED', 'ACCEPTED=<P>\nSENT=<P>', 'ACCEPTED=<P>,<S>\nSENT=<P>'],
    ['list:space', `TOKENS='<P>'`, `TOKENS='<P> <S>'`],
    ['list:json', '{"tokens": ["<P>"]}', '{"tokens": ["<P>","<S>"]}'],
    ['list:json', '{\r\n  "tokens": [ "<P>" ]\r\n}', '{\r\n  "tokens": [ "<P>","<S>" ]\r\n}'],
    ['list:json', 'tokens = ["<P>", "partner"]\n', 'tokens = ["<P>","<S>", "partner"]\n'],
    ['list:lines', '<P>\n', '<P>\n<S>\n'],
    ['list:lines', '<P>', '<P>\n<S>'],
    ['list:lines', '\ufeff<P>\r\npartner\r\n', '\ufeff<P>\r\n<S>\r\npartner\r\n'],
    ['list:lines', 'partner\r\n<P>', 'partner\r\n<P>\r\n<S>'],
    ['list:lines', 'tokens:\n  - "<P>" # fleet\nport: 1\n', 'tokens:\n  - "<P>" # fleet\n  - "<S>" # fleet\nport: 1\n'],
    ['list:lines', '<P>,admin,1000\n', '<P>,admin,1000\n<S>,admin,1000\n'],
  ])('of the form %s in %j has a second item only during a rotation', async (secondary, one, two) => {
    const file = manage(one.replaceAll('<P>', '<1>'), { secondary });
    for (const versions of STEPS) {
      const [send, other] = versions;
      const expected = (other ? two : one).replaceAll('<P>', `<${send}>`).replace('<S>', `<${other}>`);
      expect(await file.after(...versions)).toEqual([expected]);
    }
  });

  it.each([
    ['list:space', 'TOKENS=<1>\n'],
    ['list:json', '{"token": "<1>"}'],
  ])('of the form %s is refused in %j, which a second item would break', async (secondary, text) => {
    const file = manage(text, { secondary });
    expect((await file.put(sending(1, 2))).problem).toBe('managed_file_unsupported');
    expect(file.read()).toBe(text);
  });
});

it.each([
  ['', '<1>\n', { withTrial: '<9>\n', empty: '', repeated: '<1>\n' }],
  ['OLD', 'A=<1>\nOLD=<1>\n', { withTrial: 'A=<1>\nOLD=<9>\n', empty: 'A=<1>\nOLD=\n', repeated: 'A=<1>\nOLD=<1>\n' }],
  ['list:comma', 'A=<1>\n', { withTrial: 'A=<1>,<9>\n', empty: 'A=<1>\n', repeated: 'A=<1>\n' }],
])('the trial of the secondary %j keeps the primary token', (secondary, text, expected) => {
  const { path, config } = manage(text, { secondary });
  const primary = { path, content: fs.readFileSync(path), approval: config.approval, version: 1 };
  const contents = renderTrial(primary, sending(1), config.secondary ?? expect.unreachable(), tokenText(9));
  const texts = Object.entries(contents).map(([name, content]) => [name, shorten(String(content))]);
  expect(Object.fromEntries(texts)).toEqual(expected);
});
