/** Tests token files in a complete agent, from the delivery to the file, the heartbeat and the status. */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { tokenFileDigest } from '@rollcall/core/keys';
import type { TokenFileConfig } from '@rollcall/protocol';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { examineAgent, readAgentStatus, reloadAgent } from '../control/main.ts';
import { assignment, heartbeatKey, joining } from '../fleet.fixture.ts';
import { FakeHub } from '../hub/fake-hub.fixture.ts';
import { serveFakeHub } from '../hub/fake-hub-server.fixture.ts';
import { issueHubCertificate, type Listening, makeAuthority } from '../hub/tls-hub.fixture.ts';
import { type AgentOptions, runAgent } from '../main.ts';
import { tokenAssignment, tokenFileConfig, tokenText } from './token-file.fixture.ts';

const authority = makeAuthority();
const certificate = issueHubCertificate(authority);
let place: string;
let hub: FakeHub;
let listening: Listening;
let options: AgentOptions;
const stopping: (() => Promise<unknown>)[] = [];

beforeEach(async () => {
  place = mkdtempSync(join(tmpdir(), 'rollcall-token-files-'));
  mkdirSync(join(place, 'etc'), { mode: 0o755 });
  hub = new FakeHub(authority.certificateDer);
  listening = await serveFakeHub(certificate, hub);
  const token = joining({ hubs: [listening.url], spki: [certificate.spki] });
  Object.assign(hub, { token });
  writeFileSync(join(place, 'token'), token.text, { mode: 0o600 });
  options = { stateDir: join(place, 'state'), join: join(place, 'token'), logLevel: 'silent' };
});
afterEach(async () => {
  for (const stop of stopping.splice(0)) await stop();
  await listening.close();
  rmSync(place, { recursive: true });
});

const web = () => tokenFileConfig(join(place, 'etc', 'web'));

function start(more: Partial<AgentOptions> = {}): () => Promise<void> {
  const control = new AbortController();
  const stopped = runAgent({ scanProcesses: 'none', ...options, ...more }, { signal: control.signal });
  stopped.catch(() => undefined);
  const stop = () => {
    control.abort();
    return stopped;
  };
  stopping.push(() => stop().catch(() => undefined));
  return stop;
}

const lastTokenFile = () => hub.heartbeats.at(-1)?.tokenFiles?.[0];
const statusOfFiles = async () => (await readAgentStatus(options.stateDir)).tokenFiles;
const poll = <T>(inspect: () => T) => expect.poll(inspect, { timeout: 15_000, interval: 20 });

async function deliver(token: ReturnType<typeof tokenAssignment>): Promise<void> {
  await poll(() => hub.heartbeats.at(-1)?.held['master']?.revision).toBe(5);
  hub.wanted = token;
}

describe('an agent with a token file', () => {
  it('writes what is delivered, and reports it with a digest that is keyed with its heartbeat key', async () => {
    start({ tokenFiles: [web()] });
    await poll(() => lastTokenFile()?.state).toBe('unwritten');
    expect(lastTokenFile()).toMatchObject({ name: 'web', secret: 'fleet', version: null, digest: null });
    await deliver(tokenAssignment({ versions: [1, 2] }));
    await poll(() => lastTokenFile()?.state).toBe('reloaded');
    expect(readFileSync(join(place, 'etc', 'web', 'send'), 'utf8')).toBe(tokenText(1));
    const digest = (key: number, version: number) =>
      encodeHex(tokenFileDigest(heartbeatKey(key), 'fleet', utf8(tokenText(version))));
    expect(lastTokenFile()).toEqual({
      name: 'web',
      checksTokens: false,
      restartsAtSwitch: false,
      secret: 'fleet',
      version: 1,
      revision: 1,
      state: 'reloaded',
      digest: digest(1, 1),
      alsoAccepts: { version: 2, digest: digest(1, 2) },
    });
    // A new master key version changes the digest of the same file.
    hub.wanted = assignment({ revision: 6, versions: [2, 1] });
    await poll(() => lastTokenFile()?.digest).toBe(digest(2, 1));
    hub.wanted = tokenAssignment({ versions: [1, 2], send: 2, revision: 2 });
    await poll(() => lastTokenFile()).toMatchObject({ version: 2, revision: 2, digest: digest(2, 2) });
    expect(hub.bodies.join('\n')).not.toContain(tokenText(1));
    await poll(statusOfFiles).toEqual([
      { name: 'web', secret: 'fleet', path: web().path, version: 2, state: 'reloaded', current: true, problem: null },
    ]);
  });

  it('calls a file current only after it has heard from the hub, even if the program cannot reload yet', async () => {
    const tokenFiles = [{ ...web(), reload: { by: 'command', command: ['/bin/false'], timeoutMs: 5_000 } } as const];
    const stop = start({ tokenFiles });
    await deliver(tokenAssignment({ versions: [1, 2] }));
    await poll(statusOfFiles).toMatchObject([
      { current: true, state: 'unreloaded', cause: 'reload_command: status 1' },
    ]);
    await stop();

    const stopOffline = start({ tokenFiles, hub: ['https://127.0.0.1:1'] });
    await poll(statusOfFiles).toMatchObject([{ version: 1, current: false }]);
    await stopOffline();

    hub.wanted = tokenAssignment({ versions: [1, 2], send: 2, revision: 2 });
    start({ tokenFiles });
    await poll(statusOfFiles).toMatchObject([{ current: true }]);
    expect(readFileSync(join(web().path, 'send'), 'utf8')).toBe(tokenText(2));
  });

  it('keeps a file that is newer than its restored state, and blames a file only after the hub has answered', async () => {
    const tokenFiles = [web()];
    const offline = { tokenFiles, hub: ['https://127.0.0.1:1'] };
    const backup = join(place, 'backup');
    const sent = () => readFileSync(join(web().path, 'send'), 'utf8');
    let stop = start({ tokenFiles });
    await deliver(tokenAssignment());
    await poll(statusOfFiles).toMatchObject([{ version: 1, current: true }]);
    await stop();
    cpSync(options.stateDir, backup, { recursive: true });
    const newer = tokenAssignment({ versions: [2], send: 2, revision: 2 });
    hub.wanted = newer;
    stop = start({ tokenFiles });
    await poll(statusOfFiles).toMatchObject([{ version: 2, current: true }]);
    await stop();

    cpSync(backup, options.stateDir, { recursive: true });
    // A changed mode would otherwise make the agent write its old token.
    stop = start({ ...offline, tokenFiles: [{ ...web(), mode: 0o400 }] });
    await poll(statusOfFiles).toMatchObject([{ problem: 'token_file_newer' }]);
    expect(sent()).toBe(tokenText(2));
    await stop();
    hub.wanted = newer;
    stop = start({ tokenFiles });
    await poll(statusOfFiles).toMatchObject([{ version: 2, current: true, problem: null }]);
    await stop();

    writeFileSync(join(web().path, 'send'), 'edited');
    stop = start(offline);
    await poll(statusOfFiles).toMatchObject([{ problem: 'state_unconfirmed' }]);
    const advice = [await readAgentStatus(options.stateDir), await examineAgent({ stateDir: options.stateDir })];
    expect(JSON.stringify(advice)).not.toContain('token_file_drifted');
    await stop();
    start({ tokenFiles });
    await poll(statusOfFiles).toMatchObject([{ problem: 'token_file_drifted' }]);
  });

  it('stops calling a file current when it loses the hub', async () => {
    start({ tokenFiles: [web()] });
    await deliver(tokenAssignment({ versions: [1, 2] }));
    await poll(statusOfFiles).toMatchObject([{ current: true }]);
    await listening.close();
    await poll(async () => (await readAgentStatus(options.stateDir)).hubReachable).toBe(false);
    expect(await statusOfFiles()).toMatchObject([{ version: 1, current: false }]);
  });

  it('keeps sending heartbeats while a reload hangs, and stops promptly', async () => {
    const reload = { by: 'command', command: ['/bin/sleep', '600'], timeoutMs: 60_000 } as const;
    const stop = start({ tokenFiles: [{ ...web(), reload }] });
    await deliver(tokenAssignment());
    await poll(() => lastTokenFile()?.state).toBe('unreloaded');
    const before = hub.heartbeats.length;
    await poll(() => hub.heartbeats.length).toBeGreaterThan(before + 3);
    const began = performance.now();
    await stop();
    expect(performance.now() - began).toBeLessThan(5_000);
  });

  it('reports a blocked path in its status and to the doctor', async () => {
    writeFileSync(web().path, 'mine');
    start({ tokenFiles: [web()] });
    await deliver(tokenAssignment());
    await poll(() => lastTokenFile()?.problem).toBe('token_file_in_the_way');
    const { problems } = await readAgentStatus(options.stateDir);
    expect(problems.map(({ code }) => code)).toContain('token_file_in_the_way');
    const { findings } = await examineAgent({ stateDir: options.stateDir });
    const found = findings.filter(({ code }) => code.includes('token_file'));
    expect(found).toEqual([
      expect.objectContaining({
        code: 'token_file_in_the_way',
        about: web().path,
        remedy: expect.stringContaining('mv '),
      }),
    ]);
    expect(readFileSync(web().path, 'utf8')).toBe('mine');
  });

  it('applies a new list of token files on reload', async () => {
    let tokenFiles: readonly TokenFileConfig[] = [];
    const reload = async (): Promise<AgentOptions> => ({ ...options, scanProcesses: 'none', tokenFiles });
    start({ tokenFiles, reload });
    await deliver(tokenAssignment());
    await poll(() => hub.heartbeats.at(-1)?.held['fleet']?.revision).toBe(1);
    expect(hub.heartbeats.at(-1)).not.toHaveProperty('tokenFiles');
    tokenFiles = [web()];
    expect(await reloadAgent(options.stateDir)).toEqual({ changed: ['token_files'], needRestart: [] });
    await poll(() => lastTokenFile()?.state).toBe('reloaded');
    expect(await reloadAgent(options.stateDir)).toEqual({ changed: [], needRestart: [] });
  });
});
