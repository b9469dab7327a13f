/** Plans `--check`, `--secondary` and `--usage-metric` with real files and a real state of the agent. Only systemd is a fake. */

import { existsSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { createPersist, encodeDurableState, prepareDirectory, systemFiles } from '@rollcall/agent';
import { utf8 } from '@rollcall/core/bytes';
import { encodeCredential } from '@rollcall/core/issuers';
import { SecretBytes } from '@rollcall/core/keys';
import { type Assignment, HostKeyPair } from '@rollcall/core/seal';
import { FakeClock, seededRandom } from '@rollcall/core/testing';
import { readAgentConfig } from '@rollcall/protocol';
import { describe, expect, it, onTestFinished } from 'vitest';
import { nodeFiles } from '../../adapters/node-io.ts';
import { noConfigFiles } from '../../config/config-files.fixture.ts';
import type { Context } from '../../verb.ts';
import type { Options } from '../find/find-unit.ts';
import type { Target } from '../find/target.ts';
import type { Plan, Request } from './plan.ts';
import { planChecked } from './plan-check.ts';
import { assertNoFrontWithSetCommand } from './plan-set-command.ts';

const TOKEN = '0a'.repeat(16);
const NEXT = '1b'.repeat(16);
const random = seededRandom('plan-check');
const CHECK = 'log-in "$SECRET_FILE"';
const METRIC = 'http://127.0.0.1:9100/metrics#hits{kind="old"}';
const versionOf = (version: number, text: string) => ({ version, value: new SecretBytes('token', utf8(text)) });

interface Case {
  readonly options?: Options;
  readonly primary?: string;
  /** The content of the file that `--secondary` specifies by default. It does not exist without this. */
  readonly second?: string;
  readonly held?: Partial<Assignment>;
  /** The secret has an issuer. */
  readonly isIssued?: boolean;
  readonly properties?: Readonly<Record<string, string>>;
  /** The unit has the primary as its EnvironmentFile. */
  readonly isEnvironment?: boolean;
  readonly target?: Partial<Target>;
  readonly request?: Partial<Request>;
}

async function writeState(directory: string, { held: changes, isIssued }: Case): Promise<void> {
  const assignment = {
    ...{ secret: 'fleet', epoch: 1, revision: 1, issuedAt: '2026-03-01T12:00:00Z' },
    ...{ send: 1, accept: [versionOf(1, TOKEN)], ...changes },
  };
  const state = encodeDurableState({
    ...{ host: 'node-1', hubRoot: random(32), trustDomain: 'example', hubs: [], knownSpki: [], roots: [] },
    ...{ hubKeySerial: 0, statements: new Map(), redeemed: [], certificates: new Map() },
    hostKeys: [new HostKeyPair('x25519', random(32))],
    assignments: new Map([['fleet', assignment]]),
    ...(isIssued && { issued: ['fleet'] }),
  });
  await prepareDirectory({ files: systemFiles, directory, uid: process.getuid?.() ?? 0 });
  await createPersist(systemFiles, directory, undefined)(state);
}

/** Returns a function that plans the connection of hostd.service, on top of the plans that it has made before. */
async function createHost(given: Case = {}) {
  const home = realpathSync(mkdtempSync(`${tmpdir()}/rollcall-plan-check-`));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const path = `${home}/token`;
  const secondPath = `${home}/token.old`;
  const stateDir = `${home}/state`;
  writeFileSync(path, given.primary ?? `${TOKEN}\n`, { mode: 0o600 });
  if (given.second !== undefined) writeFileSync(secondPath, given.second, { mode: 0o600 });
  await writeState(stateDir, given);
  const properties = {
    ...{ Id: 'hostd.service', LoadState: 'loaded', ActiveState: 'active', Type: 'simple', CanReload: 'yes' },
    ...(given.isEnvironment && { EnvironmentFiles: `${path} (ignore_errors=no)` }),
    ...given.properties,
  };
  const shown = Object.entries(properties).map(([key, value]) => `${key}=${value}\n`);
  const status = { honorsPlaces: true, tokens: [{ secret: 'fleet', accepts: [1] }] };
  const io = {
    clock: new FakeClock(),
    ...{ random, files: nodeFiles, configFiles: { ...noConfigFiles, realPath: realpath } },
    parts: { '@rollcall/agent': async () => ({ readAgentStatus: async () => status }) },
    machine: { hasUnit: async () => true, systemctl: async () => shown.join('') },
  };
  const main = { file: `${home}/agent.yaml`, text: '' };
  const written = new Map<string, string>();
  const listDropIns = () => [...written].map(([file, text]) => ({ file, text }));

  async function plan(flags: Options = {}, request = given.request) {
    const setup = { stateDir, main, dropIns: listDropIns(), home, isPackaged: false, hasSystemd: true };
    const all = Object.entries({ check: CHECK, secondary: secondPath, ...given.options, ...flags });
    const options = Object.fromEntries(all.filter(([, value]) => value !== undefined));
    const target = { unit: 'hostd.service', paths: [path], triedCheck: { isHealthOnly: false }, ...given.target };
    const context = { io } as unknown as Context;
    const planRestart = async (request: Request) => ({ kind: 'plain', files: [], request, setup }) as unknown as Plan;
    const { kind, files, check } = await planChecked(
      context,
      setup,
      { target, options, runFlags: [], ...request },
      planRestart,
    );
    for (const one of [...files.flatMap(({ dropIns }) => dropIns), check?.entry ?? []].flat())
      written.set(one.path, one.text);
    const { tokenFiles, checks } = readAgentConfig(main, {}, {}, listDropIns());
    return { kind, ...check, tokenFiles, checks, written: [...written.values()].join('') };
  }
  const forgetCheck = () => written.delete([...written.keys()].find((file) => file.includes('hostd-check')) ?? '');
  return { plan, path, secondPath, forgetCheck };
}

const plan = async (given: Case) => (await createHost(given)).plan();
const refusal = (code: string, text: string) => (error: unknown) =>
  (error as { code: string }).code === code && JSON.stringify((error as { details: object }).details).includes(text);

describe('the settings of the agent', () => {
  it('get the secondary, the reload, the check and the counter, but not the token', async () => {
    const { plan, path, secondPath } = await createHost({ second: '' });
    const planned = await plan({ usageMetric: METRIC });
    expect(planned).toMatchObject({
      tokenFiles: [{ path, secondary: { kind: 'file', path: secondPath }, reload: { unit: 'hostd.service' } }],
      trial: { version: 1, trialPath: secondPath, isEmptyNow: true },
    });
    expect(planned.checks).toEqual([
      {
        ...{ name: 'hostd-check', secret: 'fleet', command: CHECK, unit: 'hostd.service', tokenFiles: [path] },
        ...{ metricsUrl: 'http://127.0.0.1:9100/metrics', usageMetric: 'hits{kind="old"}' },
      },
    ]);
    expect(planned.written).not.toContain(TOKEN);
  });

  it.each([`a "$SECRET" 'b' \\c # d: {e}`, 'a\nuser: root\n---', '*a && !b', 'ü\t\u2028'])(
    'get the command %j unchanged',
    async (check) => {
      expect((await plan({ options: { check } })).checks).toMatchObject([{ command: check }]);
    },
  );

  it.each([true, false])('have an empty secondary only if the trial has allowed it (%s)', async (isEmptyWhenIdle) => {
    const { tokenFiles, trial } = await plan({ request: { provenSecondary: { isEmptyWhenIdle } as never } });
    expect([tokenFiles?.[0]?.secondary, trial]).toEqual([
      { kind: 'file', path: expect.any(String), ...(isEmptyWhenIdle && { isEmptyWhenIdle }) },
      undefined,
    ]);
  });

  it('keep the secondary, the reload and the counter if a later command changes only the check', async () => {
    const { plan } = await createHost();
    const first = await plan({ usageMetric: METRIC });
    expect(await plan()).toMatchObject({ isChanged: false, trial: undefined, written: first.written });
    const later = await plan({ check: 'other "$SECRET"', secondary: undefined });
    expect([later.isChanged, later.tokenFiles]).toEqual([true, first.tokenFiles]);
    expect(later.checks).toEqual([{ ...first.checks?.[0], command: 'other "$SECRET"' }]);
  });
});

describe('the choice between a reload and a restart', () => {
  const inVariables = { primary: `TOKEN=${TOKEN}\nOLD=\n`, options: { secondary: 'OLD' } };

  it.each<[string, string, Case]>([
    ['files', 'a secondary file', {}],
    ['files', 'a variable in a file that the program reads', inVariables],
    ['files', 'a reload flag', { options: { secondary: undefined, reloadCommand: '/bin/true' } }],
    ['plain', 'a variable in an EnvironmentFile', { ...inVariables, isEnvironment: true }],
    ['plain', 'no secondary, which could prove a reload', { options: { secondary: undefined } }],
  ])('is the plan "%s" with %s', async (kind, _what, given) => {
    // A trial needs the files of a real plan with restarts.
    const request = { provenSecondary: { isEmptyWhenIdle: false } as never };
    expect((await plan({ ...given, request })).kind).toBe(kind);
  });

  it('lets a unit without ExecReload reread its files by itself', async () => {
    const { tokenFiles } = await plan({ properties: { CanReload: 'no' } });
    expect(tokenFiles).toMatchObject([{ reload: { command: ['/bin/true'] } }]);
  });

  it('never changes from a reload to a restart', async () => {
    const { plan } = await createHost();
    await plan();
    await expect(plan({ restart: true })).rejects.toSatisfy(
      refusal('check_unsupported', 'already connected, and set to reload'),
    );
    expect((await plan({ secondary: undefined })).kind).toBe('files');
  });

  it('keeps the reload of a file that gets its secondary later', async () => {
    const { plan } = await createHost();
    await plan({ secondary: undefined, reloadUnit: 'hostd' });
    expect((await plan()).tokenFiles).toMatchObject([{ reload: { by: 'unit' }, secondary: { kind: 'file' } }]);
  });

  it('keeps the reload of a file whose check is gone, as after an interrupted command', async () => {
    const { plan, forgetCheck } = await createHost();
    await plan();
    expect(forgetCheck()).toBe(true);
    expect(await plan()).toMatchObject({ kind: 'files', tokenFiles: [{ reload: { unit: 'hostd.service' } }] });
  });
});

describe('a refusal', () => {
  const rotating = { accept: [versionOf(2, NEXT), versionOf(1, TOKEN)] };
  const twice = `SENT=${TOKEN}\nACCEPTED=${TOKEN}\n`;
  const bothPlaces = { place: ['SENT', 'ACCEPTED'] };
  const variable = { secondary: 'OLD' };

  // biome-ignore format: a table
  it.each<[text: string, code: string, refused: Case, control: Case]>([
    ['cannot show that the server accepts a second token', 'check_unsupported', { target: { triedCheck: { isHealthOnly: true } } }, {}],
    ['does not need a front', 'check_unsupported', { options: { listen: [':7070'] } }, {}],
    ['a job accepts no requests', 'check_unsupported', { properties: { Type: 'oneshot', ActiveState: 'inactive' } }, {}],
    ['fleet is a key', 'check_unsupported', { held: { isKey: true } }, {}],
    ['contains another token', 'check_unsupported', { second: 'the-token-of-a-partner\n' }, { second: `${TOKEN}\r\n` }],
    ['contains another token', 'check_unsupported', { second: NEXT, held: rotating }, { second: '\n', held: rotating }],
    ['no file with the token contains OLD', 'check_unsupported', { primary: `A=${TOKEN}\n`, options: variable }, { primary: `A=${TOKEN}\nOLD=\n`, options: variable }],
    ['Specify the one setting', 'check_unsupported', { primary: twice, options: { ...bothPlaces, secondary: 'list:comma' } }, { primary: twice, options: { ...bothPlaces, secondary: 'list:comma:ACCEPTED' } }],
    ['--secondary must be', 'usage', { options: { secondary: 'list:yaml' } }, { options: { secondary: 'list:lines' } }],
    ['a reload cannot be combined', 'usage', { options: { reloadCommand: '/bin/true', restart: true } }, { options: { reloadCommand: '/bin/true' } }],
    ['is not a valid counter', 'usage', { options: { usageMetric: 'rate(hits[5m])' } }, { options: { usageMetric: METRIC } }],
    ['requires --secondary', 'usage', { options: { secondary: undefined, usageMetric: METRIC } }, { options: { usageMetric: METRIC } }],
  ])('says "%s" (%s)', async (text, code, refused, control) => {
    await expect(plan(refused)).rejects.toSatisfy(refusal(code, text));
    expect((await plan(control)).trial).toMatchObject({ version: 1 });
  });

  it('gives a login a check, but no secondary, and leaves a database login to its issuer', async () => {
    const account = { user: 'app', password: TOKEN };
    const withLogin = (fields: object, options: Options): Case => ({
      ...{ options, primary: `USER=app\nPASSWORD=${TOKEN}\n` },
      held: { accept: [versionOf(1, encodeCredential(fields))] },
    });
    const onlyCheck = { secondary: undefined };
    expect((await plan(withLogin(account, onlyCheck))).entry?.text).toContain('hostd-check');
    await expect(plan(withLogin(account, {}))).rejects.toSatisfy(refusal('check_unsupported', 'several fields'));
    const ofDatabase = withLogin({ ...account, host: 'db', port: '5432', dbname: 'app', parameters: '' }, onlyCheck);
    await expect(plan(ofDatabase)).rejects.toSatisfy(refusal('check_unsupported', 'a database login'));
  });

  it('protects a file at which the secondary points, and one that is too large to read', async () => {
    const { plan, path, secondPath } = await createHost();
    writeFileSync(`${path}.other`, '');
    symlinkSync(`${path}.other`, secondPath);
    await expect(plan()).rejects.toSatisfy(refusal('check_unsupported', 'symbolic link'));
    rmSync(secondPath);
    writeFileSync(secondPath, Buffer.alloc(2_000_000));
    await expect(plan()).rejects.toSatisfy(refusal('check_unsupported', 'not a regular file that contains a token'));
    rmSync(secondPath);
    // The trial must not leave a file empty that was missing, because the server may then accept an empty token.
    expect((await plan()).trial).toMatchObject({ isEmptyNow: false });
  });

  it('keeps a variable with another token as it is', async () => {
    const primary = `A=${TOKEN}\nOLD=the-token-of-a-partner\n`;
    await expect(plan({ primary, options: variable })).rejects.toSatisfy(refusal('check_unsupported', 'neither empty'));
  });

  it('protects the secondary that a file already has', async () => {
    const { plan, secondPath } = await createHost();
    await plan();
    await expect(plan({ secondary: `${secondPath}2` })).rejects.toSatisfy(
      refusal('check_unsupported', 'already has the secondary'),
    );
  });
});

// Skipped where systemd runs: a check would start a unit on the machine of the test.
describe.skipIf(existsSync('/run/systemd/system'))('the first run of the command', () => {
  const tryCommand = (check: string) =>
    plan({ options: { check, secondary: undefined }, target: { triedCheck: undefined } });

  it('keeps a command that rejects a wrong value as a check', async () => {
    const { checks } = await tryCommand('grep -q "^0a0a0a0a0a0a" "$SECRET_FILE"');
    expect(checks?.map(({ healthOnly }) => healthOnly)).toEqual([undefined]);
  });

  it('keeps a command that always succeeds as a health check', async () => {
    expect((await tryCommand('true')).checks).toMatchObject([{ healthOnly: true }]);
  });

  it('refuses a command that fails with the current value', async () => {
    await expect(tryCommand('exit 7')).rejects.toSatisfy(refusal('check_unusable', 'status 7'));
  });

  it('refuses a command that contains the secret, without repeating it', async () => {
    const error: unknown = await tryCommand(`test "$SECRET" = ${TOKEN}`).catch((thrown: unknown) => thrown);
    expect(error).toSatisfy(refusal('usage', 'contains the secret itself'));
    expect(JSON.stringify(error)).not.toContain(TOKEN);
  });
});

describe('a set command', () => {
  const SET = 'set-password "$SECRET_FILE"';
  const options = { secondary: undefined, setCommand: SET };
  const onServer: Case = { options: { ...options, secret: ['fleet'] }, target: { paths: [] } };

  it('is stored with the check of a client, whose server then accepts one value', async () => {
    expect(await plan({ options })).toMatchObject({
      kind: 'plain',
      acceptsOneValue: true,
      checks: [{ setCommand: SET }],
    });
    expect(await plan({})).toMatchObject({ acceptsOneValue: false });
    expect(await plan({ options: { secondary: undefined, listen: [':80'] } })).toMatchObject({
      acceptsOneValue: false,
    });
  });

  it('connects only the check of a server that has the secret in no file', async () => {
    const checks = [{ unit: 'hostd.service', tokenFiles: [], setCommand: SET }];
    expect(await plan(onServer)).toMatchObject({ kind: 'files', tokenFiles: [], checks });
    // Without a set command, the usual plan decides, and chooses the wrapper.
    expect(await plan({ ...onServer, options: { secondary: undefined, secret: ['fleet'] } })).toMatchObject({
      kind: 'plain',
    });
  });

  it('stays when a later command changes the check, and is replaced without a run of the same check', async () => {
    const { plan } = await createHost(onServer);
    await plan();
    expect((await plan({ check: 'false', setCommand: undefined })).checks).toMatchObject([
      { command: 'false', setCommand: SET },
    ]);
    const untried = { target: { unit: 'hostd.service', paths: [] } };
    expect((await plan({ check: 'false', setCommand: 'other' }, untried)).checks).toMatchObject([
      { setCommand: 'other' },
    ]);
  });

  it.each<[string, string, Case]>([
    ['check_unsupported', 'wrong value', { target: { triedCheck: { isHealthOnly: true } } }],
    [
      'check_unsupported',
      'run immediately',
      { target: { triedCheck: { isHealthOnly: false, rejectsSentVersion: true } } },
    ],
    ['check_unsupported', 'is a key', { held: { isKey: true } }],
    ['check_unsupported', 'has an issuer', { isIssued: true }],
    ['usage', 'contains the secret itself', { options: { ...options, setCommand: `set ${TOKEN}` } }],
    ['usage', 'does not contain fleet', { primary: 'other', options: { ...options, secret: ['fleet'] } }],
    ['usage', 'Leave out --drain', { ...onServer, options: { ...onServer.options, drain: 'true' } }],
    ['usage', 'Specify only that secret', { ...onServer, options: { ...options, secret: ['TOKEN=fleet'] } }],
  ])('is refused with %s: %s', async (code, text, given) => {
    await expect(plan({ options, ...given })).rejects.toSatisfy(refusal(code, text));
    expect((await plan({ options })).checks).toHaveLength(1);
  });

  it('is refused for a server that already has a secondary', async () => {
    const host = await createHost();
    await host.plan();
    await expect(host.plan(options)).rejects.toSatisfy(refusal('check_unsupported', 'with a secondary'));
    expect(await host.plan({ secondary: undefined })).toMatchObject({ isChanged: false });
  });

  it('is refused together with a front', async () => {
    const entry = { config: { name: 'hostd-check', secret: 'fleet', setCommand: SET } };
    const setup = { main: { file: '/agent.yaml', text: '' }, stateDir: '/state', dropIns: [] };
    const planWith = (flags: Options) =>
      ({
        kind: 'plain',
        setup,
        check: { entry, subject: {} },
        request: { options: flags, target: {} },
      }) as unknown as Plan;
    expect(() => assertNoFrontWithSetCommand(planWith({ listen: [':80'] }))).toThrow(
      expect.objectContaining({ code: 'check_unsupported' }),
    );
    expect(() => assertNoFrontWithSetCommand(planWith({ hold: [':80'] }))).not.toThrow();
  });
});
