/** No sequence of configuration changes keeps a revoked token in a path that the agent has written. */
import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import type { TokenFileConfig } from '@rollcall/protocol';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '../fleet.fixture.ts';
import { PowerLossDisk } from '../state/power-loss-disk.fixture.ts';
import { FakeProcesses, holding, type Place, type Running, runTokenFiles } from './running-token-files.fixture.ts';
import { tokenAssignment, tokenFileConfig } from './token-file.fixture.ts';

const FORBIDDEN_OWNER = 4242;
const place: Place = { directory: '/etc', state: '/state', path: '/etc/web', clear: () => undefined };
let files: PowerLossDisk;
let agent: Running;

beforeEach(() => {
  files = new PowerLossDisk(['etc', 'state']);
  const { setPermissions } = files;
  files.setPermissions = async (path, permissions) => {
    if (permissions.uid === FORBIDDEN_OWNER) throw Object.assign(new Error('not permitted'), { code: 'EPERM' });
    await setPermissions(path, permissions);
  };
});

afterEach(() => agent.stop());

/** The first version is the one to send. Without versions, the secret is unassigned. */
function assign(secret: string, revision: number, versions: readonly number[]): Assignment {
  const accept = versions.map((version) => ({
    version,
    value: new SecretBytes('token', utf8(`${secret}-${version}`)),
  }));
  return tokenAssignment({ secret, revision, accept, send: versions[0] ?? 0 });
}

function tokensAt(path: string): readonly string[] {
  const { send = '', accept = '' } = files.contentAt(path) ?? {};
  return [...new Set(`${send}\n${accept}`.match(/\S+/g))];
}

/** Waits until the loop sleeps. */
async function settle(): Promise<void> {
  do await new Promise((resolve) => setImmediate(resolve));
  while (agent.clock.pending === 0);
}

it('writes no removed directory after `finishRemoved`, although a pass was under way', async () => {
  const begun = Promise.withResolvers<void>();
  const allowed = Promise.withResolvers<void>();
  const { setPermissions } = files;
  files.setPermissions = async (...args) => {
    begun.resolve();
    await allowed.promise;
    await setPermissions(...args);
  };
  const configs = ['slow', 'next', 'kept'].map((name) => tokenFileConfig(`/etc/${name}`, { name, secret: 'api' }));
  agent = runTokenFiles(place, configs, [assign('api', 1, [1])], { files });
  await begun.promise;
  // A write to a configured directory delays nothing.
  await agent.tokenFiles.finishRemoved();

  agent.tokenFiles.configure(configs.slice(2));
  setImmediate(() => allowed.resolve());
  await agent.tokenFiles.finishRemoved();
  expect(tokensAt('/etc/slow')).toEqual(['api-1']);
  await settle();
  expect([tokensAt('/etc/next'), tokensAt('/etc/kept')]).toEqual([[], ['api-1']]);
});

it.each([1, 2, 3, 4, 5, 6, 7, 8])('random changes leave only valid tokens (seed %i)', async (seed) => {
  const random = seededRandom(`changed configuration ${seed}`);
  const pick = <T>(from: readonly T[]) => from[(random(1)[0] ?? 0) % from.length] as T;
  const names = ['a', 'b', 'c'];
  const paths = names.map((name) => `${place.directory}/${name}`);
  const held = new Map([assign('k', 1, [5]), assign('low', 1, [1])].map((one) => [one.secret, one]));
  const secrets = [...held.keys(), 'never'];
  const newest = new Map([...held].map(([secret, { send }]) => [secret, send]));
  let configured = [tokenFileConfig(pick(paths), { name: 'a', secret: 'k' })];

  const edit = (changes: Partial<TokenFileConfig>, entry: TokenFileConfig | undefined = pick(configured)) => {
    if (entry === undefined) return;
    const next = { ...entry, ...changes };
    const others = configured.filter((one) => one !== entry && one.name !== next.name && one.path !== next.path);
    configured = [...others, next];
  };
  const deliver = (change: (versions: readonly number[], fresh: number) => readonly number[]) => {
    const { secret, revision, accept } = pick([...held.values()]);
    const fresh = (newest.get(secret) ?? 0) + 1;
    newest.set(secret, fresh);
    const versions = accept.map(({ version }) => version);
    held.set(secret, assign(secret, revision + 1, change(versions, fresh)));
  };
  const steps: Record<string, () => void> = {
    name: () => edit({ name: pick(names) }),
    secret: () => edit({ secret: pick(secrets) }),
    path: () => edit({ path: pick(paths) }),
    sendOnly: () => edit({ sendOnly: true }),
    // Removes `send_only` and `owner`.
    reset: () => {
      configured = configured.map(({ name, path, secret }) => tokenFileConfig(path, { name, secret }));
    },
    owner: () => edit({ owner: String(pick([FORBIDDEN_OWNER, 1, 1])) }),
    remove: () => void configured.pop(),
    add: () => edit({}, tokenFileConfig(pick(paths), { name: pick(names), secret: pick(secrets) })),
    // The next phase of a planned rotation: accept, switch or disable.
    rotate: () =>
      deliver(([send, other], fresh) =>
        !send ? [fresh] : !other ? [send, fresh] : other > send ? [other, send] : [send],
      ),
    leak: () => deliver((_, fresh) => [fresh]),
    unassign: () => deliver(() => []),
    restart: () => undefined,
  };
  const isValid = (token: string) => {
    const [secret = '', version] = token.split('-');
    return held.get(secret)?.accept.some((one) => one.version === Number(version)) === true;
  };

  agent = runTokenFiles(place, configured, [...held.values()], { files });
  await settle();
  const history: string[] = [];
  for (let round = 0; round < 60; round += 1) {
    const before = paths.map(tokensAt);
    const chosen = Array.from({ length: pick([1, 2, 3]) }, () => pick(Object.keys(steps)));
    for (const step of chosen) steps[step]?.();
    history.push(chosen.join('+'));
    if (chosen.includes('restart')) {
      await agent.stop();
      agent = runTokenFiles(place, configured, [...held.values()], { files });
    } else {
      agent.tokenFiles.configure(configured.map((config) => ({ ...config })));
      agent.tokenFiles.hold(holding(...held.values()));
    }
    await settle();

    for (const [index, path] of paths.entries()) {
      const tokens = tokensAt(path);
      const previous = before[index] ?? [];
      const trace = `${path} after ${history.join(' ')}`;
      expect(
        tokens.filter((token) => !isValid(token)),
        trace,
      ).toEqual([]);
      const config = configured.find((one) => one.path === path);
      const status = agent.tokenFiles.states().find((one) => one.path === path);
      const wanted = held.get(config?.secret ?? '');
      if (status?.state === 'reloaded') expect(tokens[0], trace).toBe(`${status.secret}-${status.version}`);
      // Controls: a usable entry gets its token, and valid tokens stay in a path that the agent cannot write.
      const isWritable = wanted !== undefined && config?.owner !== String(FORBIDDEN_OWNER);
      if (isWritable && wanted.send > 0)
        expect(status, trace).toMatchObject({ state: 'reloaded', version: wanted.send });
      if (!isWritable && wanted?.send !== 0 && previous.every(isValid)) expect(tokens, trace).toEqual(previous);
    }
  }
});

it('restarts the program once, without a turn, after it has emptied a configured file', async () => {
  const processes = new FakeProcesses();
  const reload = { by: 'command', command: ['/bin/restart'], timeoutMs: 1_000, restart: {} } as const;
  agent = runTokenFiles(place, [tokenFileConfig(place.path, { secret: 'k' })], [assign('k', 1, [1])], {
    files,
    processes,
  });
  await agent.until('web', { state: 'reloaded' });
  const changed = [tokenFileConfig(place.path, { secret: 'never', reload })];
  agent.tokenFiles.configure(changed);
  await agent.nextMinute();
  await agent.until('web', { state: 'unwritten', version: null });
  expect([tokensAt(place.path), processes.ran]).toEqual([['k-1'], []]);
  processes.outcome = (count) => ({ kind: 'exited', status: count === 1 ? 1 : 0 });
  agent.tokenFiles.hold(holding(assign('k', 2, [2])));
  await agent.until('web', { state: 'unwritten', problem: 'token_file_reload_failed' });
  await agent.stop();
  agent = runTokenFiles(place, changed, [assign('k', 2, [2])], { files, processes });
  await agent.nextMinute();
  await agent.nextMinute();
  expect([tokensAt(place.path), processes.ran.length]).toEqual([[], 2]);
});

it.each([
  ['never', []],
  ['low', ['low-1']],
])('finds a revoked token without a record, if the secret is now %s', async (secret, expected) => {
  agent = runTokenFiles(place, [tokenFileConfig(place.path, { secret: 'k' })], [assign('k', 1, [5])], { files });
  await settle();
  await agent.stop();
  await files.remove(`${place.state}/tokenFiles.json`);
  const held = [assign('k', 2, [6]), assign('low', 1, [1])];
  agent = runTokenFiles(place, [tokenFileConfig(place.path, { secret })], held, { files });
  await settle();
  expect(tokensAt(place.path)).toEqual(expected);
});

it('remembers more paths than can be configured, in a format that older agents read', async () => {
  const paths = Array.from({ length: 18 }, (_, index) => `${place.directory}/${index}`);
  agent = runTokenFiles(place, [], [assign('k', 1, [1])], { files });
  for (const path of paths) {
    agent.tokenFiles.configure([tokenFileConfig(path, { secret: 'k', sendOnly: true })]);
    await settle();
  }
  await agent.stop();
  expect(paths.flatMap(tokensAt)).toHaveLength(18);
  expect(JSON.parse(files.contentAt(place.state)?.['tokenFiles.json'] ?? '')).toHaveProperty('tokenFiles.length', 16);
  agent = runTokenFiles(place, [], [assign('k', 2, [2])], { files });
  await settle();
  expect(paths.flatMap(tokensAt)).toEqual([]);
});
