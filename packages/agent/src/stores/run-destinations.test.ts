/** The mechanism of all stores, with faults that a real store does not produce on demand. */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { retiredDigest } from '@rollcall/core/internal/stores';
import { encodeCredential, parsePostgresLogin } from '@rollcall/core/issuers';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import { FakeClock } from '@rollcall/core/testing';
import { type Consumers, changedValue, entriesOfValue, type WrittenKeys } from '@rollcall/platforms/internal/stores';
import {
  PlatformError,
  type SecretStore,
  type StoredSecret,
  type VersionState,
} from '@rollcall/platforms/secret-store';
import { readAgentConfig } from '@rollcall/protocol';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { withFile } from '../adapters/managed-files/with-file.ts';
import { systemAccounts } from '../adapters/system/system-accounts.ts';
import { systemTokenFileStorage } from '../adapters/token-files/token-file-storage.ts';
import { describeRepair } from '../adoption/notes.ts';
import { hubRoot, seededRandom } from '../fleet.fixture.ts';
import type { TokenFileState } from '../state/token-file-state.ts';
import { FakeProcesses, holding, makePlace, type Place } from '../token-files/running-token-files.fixture.ts';
import { tokenAssignment, tokenText } from '../token-files/token-file.fixture.ts';
import type { HubAnswer } from './ask-hub.ts';
import { createDestinations } from './run-destinations.ts';

class MemoryStore implements SecretStore {
  readonly versions: Record<string, string>[] = [];
  readonly states = new Map<string, VersionState>();

  async read(_signal: AbortSignal, version = String(this.versions.length)): Promise<StoredSecret | undefined> {
    const found = this.versions[Number(version) - 1];
    return found && { version, entries: new Map(Object.entries(found).map(([key, text]) => [key, Buffer.from(text)])) };
  }

  async write(changes: ReadonlyMap<string, Uint8Array | null>): Promise<string> {
    const next = { ...this.versions.at(-1) };
    for (const [key, value] of changes) {
      if (value === null) delete next[key];
      else next[key] = Buffer.from(value).toString();
    }
    return String(this.versions.push(next));
  }

  async setState(version: string, state: VersionState): Promise<void> {
    this.states.set(version, state);
  }
}

const VAULT = { store: 'vault://secret/ci' };
const KUBERNETES = { store: 'kubernetes://shop/token' };
const disabled = (...versions: number[]) => tokenAssignment({ versions }).accept as NonNullable<Assignment['refuse']>;
const first = tokenAssignment();
const switched = tokenAssignment({ revision: 2, versions: [2, 1] });
const done = tokenAssignment({ revision: 3, versions: [2], refuse: disabled(1) });
const destroyed = tokenAssignment({ revision: 4, versions: [2] });

let place: Place;
let store: MemoryStore;
let consumers: Consumers | undefined;
let stop: (() => Promise<void>) | undefined;
/** `undefined` while the hub is away. */
let answer: HubAnswer | undefined;
const current: HubAnswer = { isCurrent: true, held: undefined };
beforeEach(() => {
  answer = current;
  consumers = undefined;
  place = makePlace();
  store = new MemoryStore();
});
afterEach(async () => {
  await stop?.();
  place.clear();
});

function configs(...items: object[]) {
  const text = JSON.stringify({ token_files: items.map((item) => ({ name: 'ci', secret: 'fleet', ...item })) });
  return readAgentConfig({ file: 'agent.yaml', text }, {}).tokenFiles ?? [];
}

function start(item: object, held: Assignment, isConfirmed = true) {
  const clock = new FakeClock();
  const processes = new FakeProcesses();
  const stopping = new AbortController();
  const quiet = () => undefined;
  const all = createDestinations(
    {
      clock,
      processes,
      random: seededRandom('stores'),
      log: { debug: quiet, info: quiet, warn: quiet, error: quiet },
      files: systemTokenFileStorage,
      accounts: systemAccounts,
      directory: place.state,
      host: 'agent-7',
      hubRoot: hubRoot.public,
      openStore: async ({ name }) => ({
        store: name === 'ci' ? store : new MemoryStore(),
        ...(consumers && { consumers }),
      }),
      withFile,
      claimsOf: () => [],
      askHub: (_secret, onAnswer) => answer && onAnswer(answer),
    },
    configs(item),
    holding(held),
  );
  if (isConfirmed) all.confirm();
  const running = all.run(stopping.signal);
  stop = () => {
    stopping.abort();
    return running;
  };
  const polling = { timeout: 10_000, interval: 5 };
  const until = (state: Partial<TokenFileState>, at = 0) =>
    expect.poll(() => all.states()[at], polling).toMatchObject(state);
  const untilIdle = () => expect.poll(() => clock.pending, polling).toBe(2);
  return {
    all,
    clock,
    processes,
    until,
    hold: (next: Assignment, state: Partial<TokenFileState> = { state: 'reloaded' }) => {
      all.hold(holding(next));
      return until({ revision: next.revision, ...state });
    },
    nextMinute: async (minutes = 1) => {
      await untilIdle();
      await clock.advance(minutes * 60_000);
      await untilIdle();
    },
  };
}

it('writes directories and other stores while one store hangs', async () => {
  store.read = (signal) => new Promise((_, reject) => signal.addEventListener('abort', reject));
  const { all, until } = start(VAULT, first);
  all.configure(configs(VAULT, { name: 'other', store: 'vault://secret/ci/other' }, { name: 'web', path: place.path }));
  all.hold(holding(switched));
  for (const at of [1, 2]) await until({ state: 'reloaded', version: 2 }, at);
  expect(all.states()[0]).toMatchObject({ state: 'unwritten', live: null });
});

it('restarts a unit once for a store and a directory', async () => {
  const { all, processes, until } = start(VAULT, first);
  const restarted = { restart_unit: 'web.service', send_only: true };
  all.configure(configs({ ...VAULT, ...restarted }, { name: 'web', path: place.path, ...restarted }));
  all.mayRestart(['ci', 'web']);
  const restarts = () => processes.ran.filter((command) => command.includes(' restart '));
  for (const at of [0, 1]) await until({ state: 'reloaded', version: 1 }, at);
  expect(restarts()).toHaveLength(1);
  all.hold(holding(switched));
  for (const at of [0, 1]) await until({ state: 'reloaded', version: 2 }, at);
  expect(restarts()).toHaveLength(2);
});

it('neither confirms a rollback nor writes again because of a stale read', async () => {
  const { until, hold, nextMinute } = start(VAULT, first);
  await until({ version: 1 });
  const stale = vi
    .spyOn(store, 'read')
    .mockResolvedValue({ version: '1', entries: new Map([['token', Buffer.from(tokenText(1))]]) });
  await hold(switched, { state: 'unwritten' });
  await hold(tokenAssignment({ revision: 3, versions: [1, 2] }), { state: 'unwritten' });
  expect(store.versions).toHaveLength(2);
  stale.mockRestore();
  await nextMinute();
  await until({ state: 'reloaded', version: 1, storeVersion: '3' });
});

it('repairs three times an hour, also across restarts, and at once for a marker', async () => {
  await start(VAULT, done).until({ version: 2 });
  for (const damage of [{ token: tokenText(1) }, { other: 'kept' }, { token: '' }]) {
    await stop?.();
    store.versions.push(damage);
    await start(VAULT, done).until({ version: 2 });
    expect(store.versions.at(-1)).toEqual({ ...damage, token: tokenText(2) });
  }
  expect([...store.states]).toEqual([['2', 'disabled']]);
  await stop?.();
  store.versions.length = 0;
  const { until, nextMinute } = start(VAULT, done);
  await nextMinute();
  await until({ problem: 'store_reverted', live: null });
  store.versions.push({ token: `rollcall-${'5e'.repeat(16)}` });
  await nextMinute();
  await until({ version: 2 });
  store.versions.push({ token: tokenText(1) });
  await nextMinute(50);
  await until({ problem: 'store_reverted' });
  await nextMinute(10);
  await nextMinute();
  await until({ version: 2, storeVersion: '4' });
});

it('counts a repair once, however often its write fails', async () => {
  const { until, nextMinute } = start(VAULT, done);
  await until({ version: 2 });
  store.versions.push({});
  const write = vi.spyOn(store, 'write').mockRejectedValue(new PlatformError('unreachable', 'no'));
  for (let round = 0; round < 5; round += 1) await nextMinute();
  write.mockRestore();
  await nextMinute();
  await until({ version: 2, storeVersion: '3' });
});

it('counts no repair for a stale read that the store exposes with a conflict', async () => {
  const { until, nextMinute } = start(VAULT, done);
  await until({ version: 2 });
  for (const storeVersion of ['3', '5', '7']) {
    store.versions.push({});
    const stale = await store.read(new AbortController().signal);
    await nextMinute();
    await until({ version: 2, storeVersion });
    vi.spyOn(store, 'read').mockResolvedValueOnce(stale);
    vi.spyOn(store, 'write').mockRejectedValueOnce(new PlatformError('conflict', 'a newer version exists'));
    await nextMinute();
    vi.restoreAllMocks();
  }
});

it('repairs the version that it has just replaced only if the store keeps returning it', async () => {
  store.versions.push({});
  const stale = await store.read(new AbortController().signal);
  const { until, hold, nextMinute } = start(VAULT, done);
  await until({ version: 2, storeVersion: '2' });
  const read = vi.spyOn(store, 'read').mockResolvedValue(stale);
  const write = vi.spyOn(store, 'write');
  await hold(destroyed, { state: 'unwritten' });
  expect(write).not.toHaveBeenCalled();
  await nextMinute();
  await expect.poll(() => write).toHaveBeenCalledOnce();
  read.mockRestore();
  await nextMinute();
  await until({ version: 2, storeVersion: '3' });
});

it('repairs a Secret that has lost a key or is from an earlier phase, but not one with an unknown token', async () => {
  const { until, hold, nextMinute } = start(KUBERNETES, switched);
  await until({ version: 2 });
  await hold(destroyed);
  const [earlier = {}, good = {}] = store.versions;
  const { accept: _accept, ...partial } = good;
  for (const damage of [earlier, partial]) {
    store.versions.push(damage);
    await nextMinute();
    expect(store.versions.at(-1)).toEqual(good);
  }
  store.versions.push({ ...good, accept: `${tokenText(2)}\nunknown\n` });
  await nextMinute();
  await until({ problem: 'store_modified' });
});

function retire(token: string, more: { isField?: true } = {}): void {
  const key = new Uint8Array(32);
  const digest = retiredDigest(key, Buffer.from(token));
  answer = { ...current, retired: { key, tokens: [{ version: 1, length: token.length, digest, ...more }] } };
}

it.each([VAULT, { ...VAULT, content: { token: 'env' } }, KUBERNETES])(
  'takes over %o with a destroyed token that only the hub recognizes',
  async (item) => {
    await start(item, first).until({ version: 1 });
    await stop?.();
    for (const name of readdirSync(place.state)) rmSync(join(place.state, name));
    store.versions.push({ ...store.versions[0] });
    await start(item, destroyed).until({ problem: 'store_modified' });
    await stop?.();
    retire(tokenText(1));
    await start(item, destroyed).until({ version: 2 });
    expect(Object.fromEntries(store.states)).toEqual({ 1: 'destroyed', 2: 'destroyed' });
  },
);

it('recognizes a destroyed login by the password in its URL', async () => {
  retire('old/password', { isField: true });
  store.versions.push({ token: 'postgresql://app:old%2Fpassword@db/shop' });
  await start(VAULT, destroyed).until({ version: 2 });
});

it('leaves a document of someone else that only mentions a destroyed token', async () => {
  retire(tokenText(1));
  store.versions.push({ token: `theirs,${tokenText(1)}` });
  await start(VAULT, destroyed).until({ problem: 'store_modified' });
});

it.each([
  ['is away', undefined, 'store_reverted'],
  ['was restored', { ...current, isCurrent: false }, 'store_reverted'],
  ['has sent a later assignment', { ...current, held: switched }, 'store_reverted'],
  ['rotates to that version', { ...current, target: 2 }, undefined],
])('leaves the version that another agent wrote if the hub %s', async (_, given, problem) => {
  const { all, until, nextMinute } = start(VAULT, tokenAssignment({ versions: [1, 2] }));
  await until({ version: 1 });
  answer = given;
  store.versions.push({ token: tokenText(2) });
  for (let round = 0; round < 3; round += 1) await nextMinute();
  expect([store.versions.length, all.states()[0]?.version, all.states()[0]?.problem]).toEqual([2, null, problem]);
});

it('disables a version that it never saw, because a crash and a stale read made it write twice', async () => {
  const { until, hold } = start(VAULT, first);
  await until({ version: 1 });
  const stale = await store.read(new AbortController().signal);
  vi.spyOn(store, 'write').mockRejectedValueOnce(new PlatformError('unreachable', 'no answer'));
  await hold(switched, { problem: 'store_unreachable' });
  await stop?.();
  store.versions.push({ token: tokenText(2) });
  vi.spyOn(store, 'read').mockResolvedValueOnce(stale);
  const next = start(VAULT, switched);
  await next.until({ storeVersion: '3' });
  await next.hold(tokenAssignment({ revision: 3, versions: [1], refuse: disabled(2) }));
  expect(Object.fromEntries(store.states)).toEqual({ 2: 'disabled', 3: 'disabled' });
});

it('does not confirm a rollback while a write without an answer may still arrive', async () => {
  const { until, hold, nextMinute } = start(VAULT, first);
  await until({ version: 1 });
  vi.spyOn(store, 'write').mockRejectedValueOnce(new PlatformError('unreachable', 'no answer'));
  await hold(switched, { problem: 'store_unreachable' });
  await hold({ ...first, revision: 3 }, { state: 'unwritten' });
  store.versions.push({ token: tokenText(2) });
  await nextMinute();
  await until({ version: 1, storeVersion: '3' });
});

it('leaves versions that predate the agent enabled if they have other keys', async () => {
  store.versions.push({ token: tokenText(1), other: 'pinned' }, { token: 'unknown' }, { token: tokenText(1) });
  await start(VAULT, done).until({ version: 2 });
  expect([...store.states]).toEqual([['3', 'disabled']]);
});

it('replaces no unknown value, even in a later phase', async () => {
  store.versions.push({ token: 'unknown' });
  const { until, hold } = start(VAULT, first);
  await until({ problem: 'store_modified' });
  await hold(done, { problem: 'store_modified' });
  expect([store.versions.length, store.states.size]).toEqual([1, 0]);
});

it.each([
  ['rollcall', 'drifted'],
  [`rollcall-${'5e'.repeat(15)}`, 'drifted'],
  [`rollcall-${'5e'.repeat(16)}\n`, 'reloaded'],
] as const)('takes over only for a marker that is too long to guess: %j is %s', async (token, state) => {
  store.versions.push({ token });
  await start(VAULT, first).until({ state });
  expect(store.versions.at(-1)).toEqual({ token: state === 'drifted' ? token : tokenText(1) });
});

it('writes an older version only when the hub has confirmed the state, which may come from a backup', async () => {
  store.versions.push({ token: `${tokenText(2)}\n` });
  answer = { ...current, isCurrent: false };
  const { all, until, nextMinute } = start(VAULT, tokenAssignment({ versions: [1, 2] }), false);
  await until({ revision: 1, state: 'unwritten' });
  expect(store.versions).toHaveLength(1);
  answer = current;
  for (let round = 0; round < 2; round += 1) await nextMinute();
  all.confirm();
  await until({ state: 'reloaded', storeVersion: '2' });
});

it.each([
  ['destroyed', 'its token is gone', {}, destroyed],
  ['disabled', 'it has keys of others', { other: 'x' }, destroyed],
  ['disabled', 'the hub was restored', {}, { ...destroyed, epoch: 2 }],
  ['disabled', 'the assignment has no room for its token', {}, { ...destroyed, refuse: disabled(3, 4, 5, 6) }],
])('leaves a version %s if %s', async (state, _, others, last) => {
  store.versions.push({ token: tokenText(1), ...others });
  const { until, hold } = start(VAULT, switched);
  await until({ version: 2 });
  await hold(last);
  expect([...store.states]).toEqual([['1', state]]);
});

it('leaves every version alone with retire_versions: false, and catches up without it', async () => {
  const { all, until, hold } = start({ ...VAULT, retire_versions: false }, first);
  await until({ version: 1 });
  await hold(done);
  await hold(destroyed);
  expect([store.versions.at(-1), store.states.size]).toEqual([{ token: tokenText(2) }, 0]);
  all.configure(configs(VAULT));
  await expect.poll(() => [...store.states], { timeout: 10_000 }).toEqual([['1', 'destroyed']]);
});

it.each([
  ['restores the keys of others when a placeholder returns', '5e', { port: 5432 }],
  ['starts over for a new marker', '6f', {}],
])('%s', async (_, digits, others) => {
  const values = [`rollcall-${'5e'.repeat(16)}`];
  (store as SecretStore).read = async (_signal, version = String(values.length)) => ({
    version,
    entries: entriesOfValue(Buffer.from(values[Number(version) - 1] ?? '')),
  });
  (store as SecretStore).write = async (changes, over) => String(values.push(changedValue(changes, over)));
  const item = { store: 'aws-sm://prod/app', content: { TOKEN: 'send' } };
  const { until, nextMinute } = start(item, first);
  await until({ storeVersion: '2' });
  values.push(JSON.stringify({ TOKEN: tokenText(1), port: 5432 }));
  await nextMinute();
  await until({ storeVersion: '3' });
  await stop?.();
  values.push(`rollcall-${digits.repeat(16)}`);
  await start(item, done).until({ storeVersion: '5' });
  expect(JSON.parse(values[4] ?? '')).toEqual({ TOKEN: tokenText(2), ...others });
});

it('leaves a version alone whose number now belongs to another value', async () => {
  const { until, hold } = start(VAULT, first);
  await until({ version: 1 });
  await hold(switched);
  store.versions[0] = { token: 'in a secret that was created again' };
  await hold(destroyed);
  expect(store.states.size).toBe(0);
});

it('reloads once for each change, also while it cannot disable a version', async () => {
  const { until, hold, processes, nextMinute } = start({ ...VAULT, reload_command: ['/bin/deploy'] }, first);
  await until({ state: 'reloaded' });
  const denied = vi.spyOn(store, 'setState').mockRejectedValue(new PlatformError('denied', 'no permission'));
  await hold(done, { state: 'reloaded', problem: 'store_denied', cause: 'no permission' });
  denied.mockRestore();
  await nextMinute();
  expect([processes.ran.length, store.states.get('1')]).toEqual([2, 'disabled']);
});

it('runs a command again for a rollback after it has failed, because it may have stored the token', async () => {
  const { until, hold } = start({ store: 'command', store_command: ['/bin/save'] }, first);
  await until({ state: 'reloaded', isWriteOnly: true });
  vi.spyOn(store, 'write').mockRejectedValueOnce(new PlatformError('unreachable', 'timed out'));
  await hold(switched, { problem: 'store_unreachable' });
  await hold({ ...first, revision: 3 });
  await hold({ ...first, revision: 4 });
  expect(store.versions).toEqual([{ '': tokenText(1) }, { '': tokenText(1) }]);
});

it('replaces a disabled token although its record is damaged', async () => {
  await start(VAULT, first).until({ version: 1 });
  await stop?.();
  for (const name of readdirSync(place.state)) writeFileSync(join(place.state, name), '{"record":{}}');
  await start(VAULT, done).until({ version: 2, problem: 'store_record_unusable' });
  expect(store.states.get('1')).toBe('disabled');
});

it('recovers once the operator removes the damaged record that it names', async () => {
  await start(VAULT, first).until({ version: 1 });
  await stop?.();
  for (const name of readdirSync(place.state)) writeFileSync(join(place.state, name), '{"record":{}}');
  const { all, until, nextMinute } = start(VAULT, first);
  await until({ problem: 'store_record_unusable' });
  rmSync(all.states()[0]?.cause?.replace(': damaged', '') ?? '');
  await nextMinute();
  expect([all.states()[0]?.problem, store.versions.length]).toEqual([undefined, 1]);
});

it.each(['unreachable', 'refused'] as const)('retries by itself after store_%s, as the hint says', async (kind) => {
  const write = vi.spyOn(store, 'write').mockRejectedValue(new PlatformError(kind, 'no'));
  const { until, nextMinute } = start(VAULT, first);
  await until({ problem: `store_${kind}` });
  write.mockRestore();
  await nextMinute();
  await until({ state: 'reloaded', version: 1 });
});

it('removes a disabled token from a Secret although someone has changed another of its keys', async () => {
  const { until, hold } = start(KUBERNETES, switched);
  await until({ version: 2 });
  store.versions.push({ ...store.versions[0], env: 'edited' });
  await hold(done);
  expect(store.versions.at(-1)?.['accept']).toBe(`${tokenText(2)}\n`);
});

it.each([
  [VAULT, true],
  [KUBERNETES, false],
])('after unassigning, %o keeps the token: %s', async (item, keeps) => {
  const { until, hold } = start(item, first);
  await until({ version: 1 });
  await hold(tokenAssignment({ revision: 2, versions: [], send: 0 }), { problem: 'token_file_dropped' });
  expect(JSON.stringify(store.versions.at(-1)).includes(tokenText(1))).toBe(keeps);
  await hold(done, { version: 2 });
});

it('changes a Secret whose template is unusable only to take a disabled token out', async () => {
  await start(KUBERNETES, tokenAssignment({ versions: [1, 2] })).until({ version: 1 });
  await stop?.();
  const { until, hold } = start({ ...KUBERNETES, template: join(place.directory, 'missing.tmpl') }, switched);
  await until({ problem: 'token_file_template_unusable' });
  expect(store.versions).toHaveLength(1);
  await hold(done, { problem: 'token_file_template_unusable' });
  expect(store.versions.at(-1)?.['accept']).toBe(`${tokenText(2)}\n`);
});

it('adopts a database login, and changes all its fields in one version', async () => {
  const login = (version: number) => {
    const text = encodeCredential(parsePostgresLogin(`postgresql://app${version}:pass${version}@db:5432/shop`));
    return { version, value: new SecretBytes('token', Buffer.from(text)) };
  };
  store.versions.push({ user: 'app1', password: 'pass1' });
  const content = { user: 'user', password: 'password', url: 'url', pgpass: 'pgpass', env: 'env' };
  await start({ ...VAULT, content }, { ...done, accept: [login(2)], refuse: [login(1)] }).until({ version: 2 });
  expect(store.versions[1]).toEqual({
    user: 'app2',
    password: 'pass2',
    url: 'postgresql://app2:pass2@db:5432/shop',
    pgpass: 'db:5432:shop:app2:pass2\n',
    env: expect.stringContaining('PGPASSWORD=pass2\n'),
  });
  expect(store.states.get('1')).toBe('disabled');
});

it('gives a secret manager no list of accepted tokens', async () => {
  await start({ ...VAULT, content: { token: 'accept' } }, first).until({ problem: 'store_misconfigured' });
  expect(store.versions).toEqual([]);
});

it.each([
  [{ store: 'vault://secret/../sys' }, 'store: must be command,'],
  [{ ...VAULT, path: '/etc/token' }, 'path: cannot be combined with store'],
  [{ ...VAULT, content: 'env' }, 'content: must name a key'],
  [{ ...VAULT, restart_workloads: ['deployment/web'] }, 'requires a Kubernetes Secret'],
  [{ ...KUBERNETES, retire_versions: false }, 'requires a store that keeps earlier versions'],
  [{ store: 'command' }, 'requires store_command'],
  [{ path: '/etc/token', content: 'env' }, 'requires store'],
])('refuses the settings %o', (item, problem) => {
  expect(() => configs(item)).toThrow(
    expect.objectContaining({ details: { problems: [expect.stringContaining(problem)] } }),
  );
});

const BOTH = { ...KUBERNETES, content: { SEND: 'send', ACCEPT: 'accept' } };

/** `byAgents` has the keys that the store attributes to an agent. */
function withConsumers(byAgents: string[] = []) {
  let written: WrittenKeys | undefined;
  let announce: ((isLive: boolean) => void) | undefined;
  consumers = {
    isWatched: () => true,
    follow(onChange) {
      announce = onChange;
    },
    async check(next) {
      written = next;
      return undefined;
    },
  };
  const read = store.read.bind(store);
  store.read = async (signal) => {
    const found = await read(signal);
    return found && { ...found, byAgents: { keys: byAgents, atMs: 7 }, otherWriters: new Map([['SEND', 'argocd\n']]) };
  };
  return {
    changes: () => ['SEND', 'ACCEPT'].map((key) => written?.keys.get(key)?.filter(({ fromMs }) => fromMs > 0).length),
    apply(data: Record<string, string>) {
      store.versions.push(data);
      announce?.(true);
    },
  };
}

it('reports no change to consumers for an adoption, a reordered list or a restart of the agent', async () => {
  const { changes, apply } = withConsumers();
  apply({ SEND: `${tokenText(1)}\n` });
  const { until, hold } = start(BOTH, first);
  await until({ state: 'reloaded' });
  expect(changes()).toEqual([0, 0]);
  await hold(tokenAssignment({ revision: 2, versions: [1, 2] }));
  expect(changes()).toEqual([0, 1]);
  const reordered = tokenAssignment({ revision: 3, versions: [2, 1] });
  await hold(reordered);
  expect(changes()).toEqual([1, 1]);
  await stop?.();
  await start(BOTH, reordered).until({ state: 'reloaded' });
  expect(changes()).toEqual([1, 1]);
});

it('takes the times of changes from the store if it has lost its record during a rotation', async () => {
  const { changes, apply } = withConsumers(['SEND', 'ACCEPT']);
  apply({ SEND: tokenText(2), ACCEPT: `${tokenText(2)}\n${tokenText(1)}\n` });
  await start(BOTH, switched).until({ state: 'reloaded' });
  expect(changes()).toEqual([1, 1]);
});

it.each([
  ['an unknown value', [], 'theirs'],
  ['the write of another agent', ['SEND'], tokenText(1)],
])('undoes reapplied manifests at once and without the hub, but not %s', async (_name, keys, SEND) => {
  const byAgents: string[] = [];
  const { apply } = withConsumers(byAgents);
  const manifest = { SEND: tokenText(1), ACCEPT: tokenText(1) };
  apply(manifest);
  const { until, hold, nextMinute } = start(BOTH, first);
  await until({ state: 'reloaded' });
  await hold(destroyed);
  answer = undefined;
  for (const data of [manifest, {}, manifest, { SEND: tokenText(1) }]) {
    const storeVersion = String(store.versions.length + 2);
    apply(data);
    await until({ state: 'reloaded', storeVersion });
    expect(store.versions.at(-1)).toEqual({ SEND: tokenText(2), ACCEPT: `${tokenText(2)}\n` });
  }
  byAgents.push(...keys);
  apply({ SEND });
  await until({ state: 'unwritten' });
  await nextMinute();
  await until({ state: 'drifted' });
  expect(store.versions.at(-1)).toEqual({ SEND });
});

it('reports a writer that keeps undoing the switch, and blocks the rotation until it has stopped', async () => {
  const { apply } = withConsumers();
  const { all, until, hold, nextMinute } = start(BOTH, first);
  await until({ state: 'reloaded' });
  await hold(switched);
  await nextMinute();
  for (let n = 0; n < 3; n += 1) {
    expect(all.states()[0]?.problem).toBeUndefined();
    const storeVersion = String(store.versions.length + 2);
    apply({ SEND: tokenText(1) });
    await until({ storeVersion, otherWriter: 'argocd?' });
  }
  await nextMinute(14);
  await until({ problem: 'store_reverted', cause: expect.stringMatching(/^argocd\? keeps/) });
  await nextMinute(2);
  expect(all.states()[0]?.problem).toBeUndefined();
});

it('leaves a tool time to create a deleted Secret again', async () => {
  withConsumers();
  const { until, hold, nextMinute } = start(BOTH, first);
  await until({ state: 'reloaded' });
  store.versions.length = 0;
  await hold(switched, { state: 'unwritten' });
  expect(store.versions).toEqual([]);
  await nextMinute();
  await until({ state: 'reloaded' });
  expect(store.versions).toMatchObject([{ SEND: tokenText(2) }]);
});

it('repairs a recreated Secret without a backoff', async () => {
  const { apply } = withConsumers();
  const { until, hold } = start(BOTH, first);
  await until({ state: 'reloaded' });
  await hold(done);
  const deleted = vi.spyOn(store, 'read').mockRejectedValue(new PlatformError('refused', 'the Secret was deleted'));
  apply({});
  await until({ problem: 'store_refused' });
  deleted.mockRestore();
  // The clock stands still, so no backoff ends.
  apply({ SEND: tokenText(1), ACCEPT: tokenText(1) });
  await until({ state: 'reloaded' });
  expect(store.versions.at(-1)).toMatchObject({ SEND: tokenText(2) });
});

it('has a warning for a while after a repair, and none after a rotation or a new key', async () => {
  const { apply } = withConsumers();
  const { all, clock, until, hold, nextMinute } = start({ ...BOTH, content: { SEND: 'send' } }, first);
  const notes = (): unknown => describeRepair(clock.now(), all.states()[0]);
  await until({ state: 'reloaded' });
  await hold(done);
  all.configure(configs(BOTH));
  await until({ storeVersion: '3' });
  expect(notes()).toEqual([]);
  apply({ SEND: tokenText(1) });
  await until({ storeVersion: '5' });
  expect(notes()).toMatchObject([{ reason: 'Repaired', warnAfterMs: 0 }]);
  await nextMinute(5);
  expect(notes()).toEqual([]);
});
