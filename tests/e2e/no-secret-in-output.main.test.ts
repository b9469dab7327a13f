/**
 * Exercises every route and the main operator commands, then scans all responses, logs, output, process arguments and
 * hub files for secrets.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { deriveHostKey, deriveSsoSeed, joinKey, parseToken, purposes } from '@rollcall/core/keys';
import { generateHostKey, type HostKeyPair } from '@rollcall/core/seal';
import { type HubStatusAnswer, type OperatorToken, routes } from '@rollcall/protocol';
import { beforeAll, describe, expect, it } from 'vitest';
import { exchange } from './harness/exchange.ts';
import { type Fleet, readHubRootFile, readToken } from './harness/fleet.ts';
import { bearerOf, createRawHost, joinRawHost, type RawHost, random, randomMaster } from './harness/raw-host.ts';
import { createRecorder } from './harness/recorder.ts';
import { formsOf, type KnownSecret, scanForSecrets } from './harness/secret-scan.ts';
import { openSession } from './harness/session.ts';
import { useFleet } from './harness/use-fleet.ts';

const planted = randomMaster();
const fleet = useFleet({
  master: planted,
  hubFlags: [
    '--heartbeat',
    '200ms',
    '--first-use-min-age',
    '1ms',
    '--operators',
    '127.0.0.1:0',
    '--dashboard',
    '127.0.0.1:0',
  ],
});
const hosts = ['raw-1', 'raw-2', 'agent-1', 'old-1', 'old-2', 'invited'];
const incarnations = [1, 2, 3, 4];
const masters = new Map<number, Uint8Array>();
const tokens: string[] = [];
const operatorTokens: string[] = [];
const hostTokens: string[] = [];
const sessionSecrets: KnownSecret[] = [];
const hostKeys: HostKeyPair[] = [];

beforeAll(() => exerciseFleet(fleet()), 120_000);

describe('the scanner', () => {
  it.each(formsOf(Buffer.from(planted)))('finds a secret that is planted as $form', ({ needle }) => {
    for (const [before, after] of [
      ['', ''],
      ['x', 'yz'],
      ['{"a":"', '"}'],
    ] as const) {
      const recorder = createRecorder();
      recorder.keep('response', 'planted', Buffer.concat([Buffer.from(before), needle, Buffer.from(after)]));
      expect(scanForSecrets(recorder.all(), [{ name: 'master', bytes: planted }])).not.toEqual([]);
    }
  });

  it('finds one inside base64 of something longer, at any offset, and across the pieces of a stream', () => {
    for (const offset of [0, 1, 2, 3, 7]) {
      const text = Buffer.concat([random(offset), planted, random(5)]);
      const recorder = createRecorder();
      const stream = recorder.stream('stderr', 'planted');
      const encoded = Buffer.from(text.toString('base64url'));
      for (let at = 0; at < encoded.length; at += 10) stream.push(encoded.subarray(at, at + 10));
      expect(scanForSecrets(recorder.all(), [{ name: 'master', bytes: planted }])).not.toEqual([]);
    }
  });

  it('finds nothing in random bytes', () => {
    const recorder = createRecorder();
    recorder.keep('response', 'noise', random(100_000));
    expect(scanForSecrets(recorder.all(), [{ name: 'master', bytes: planted }])).toEqual([]);
  });
});

describe('the recorded output', () => {
  it('covers every route, program and file', () => {
    const recorded = fleet().recorder.all();
    const count = (from: string) => recorded.filter((record) => record.from === from && record.bytes.length > 0).length;
    expect(count('response')).toBeGreaterThan(100);
    expect(count('stdout')).toBeGreaterThan(20);
    expect(count('stderr')).toBeGreaterThan(2);
    expect(count('arguments')).toBeGreaterThan(20);
    expect(count('file')).toBeGreaterThan(2);
    expect([...masters.keys()]).toEqual([1, 2, 3]);
    // Every route of every listener was called.
    const asked = new Set(recorded.filter(({ from }) => from === 'response').map(({ label }) => label));
    const isAsked = (method: string, path: string) =>
      [...asked].some((label) => new RegExp(`^${method} ${path.replaceAll(/:[a-z]+/g, '[^/]+')}(\\?.*)?$`).test(label));
    const missing = Object.values(routes).filter(({ method, path }) => !isAsked(method, path));
    expect(missing.map(({ method, path }) => `${method} ${path}`)).toEqual([]);
  });

  it('contains no master key, derived key, join secret or private key in any encoding', () => {
    const secrets = allSecrets(fleet());
    expect(secrets.length).toBeGreaterThan(100);
    expect(scanForSecrets(fleet().recorder.all(), secrets)).toEqual([]);
  });

  it('contains an operator token only where it was issued', () => {
    const secrets = operatorTokens.map((text, index) => ({ name: `${index}`, bytes: parseToken('rco', text) }));
    // Without + or /, base64 and base64url are identical, so both match.
    const isOneText = (name: string) =>
      !/[+/]/.test(Buffer.from(secrets[Number(name)]?.bytes ?? []).toString('base64'));
    const found = scanForSecrets(fleet().recorder.all(), secrets).map(
      ({ secret, form, where }) => `${isOneText(secret) ? form.replace('base64+', 'base64url+') : form}, ${where}`,
    );
    expect([...new Set(found)].sort()).toEqual([
      'base64url+0, response of POST /v1/operators',
      'base64url+0, stdout of rollcall operator add',
      'base64url+0, stdout of rollcall operator rotate-token',
    ]);
  });

  it('contains the code of a link only where it was issued, and no secret of a session', () => {
    const found = scanForSecrets(fleet().recorder.all(), sessionSecrets).map(
      ({ secret, where }) => `${secret}, ${where}`,
    );
    expect([...new Set(found)]).toEqual(['code, stdout of rollcall dashboard --json']);
  });

  it('contains a host token only where it was issued', () => {
    const secrets = hostTokens.map((text, index) => ({ name: `${index}`, bytes: parseToken('rch', text) }));
    expect(secrets).toHaveLength(3);
    const isShown = (where: string) => /POST \/v1\/hosts|rollcall host (?:add|token)$/.test(where);
    const found = scanForSecrets(fleet().recorder.all(), secrets);
    expect(found.filter(({ form, where }) => !isShown(where) || !form.startsWith('base64'))).toEqual([]);
    expect(found.length).toBeGreaterThanOrEqual(secrets.length);
  });

  it('is scanned in a way that detects a bearer that was logged by mistake', () => {
    const recorder = createRecorder();
    const bearer = bearerOf(masters.get(3) ?? random(32), 'raw-1', 1);
    recorder.keep('stderr', 'a careless log', Buffer.from(`level=info authorization="Bearer ${bearer}"`));
    const found = scanForSecrets(recorder.all(), allSecrets(fleet()));
    expect(found).toContainEqual({
      secret: 'heartbeat key of raw-1, incarnation 1, version 3',
      form: 'base64url+0',
      where: 'stderr of a careless log',
    });
  });

  it('contains each token only in the output of the command that created it', () => {
    expect(findTokens('rce')).toEqual([
      'response of POST /v1/hosts',
      'response of POST /v1/hosts/raw-2/rejoin',
      'stdout of rollcall host add',
      'stdout of rollcall host rejoin',
    ]);
    expect(findTokens('rco')).toEqual([
      'response of POST /v1/operators',
      'stdout of rollcall operator add',
      'stdout of rollcall operator rotate-token',
    ]);
    expect(findTokens('rch')).toEqual([
      'response of POST /v1/hosts',
      'response of POST /v1/hosts/raw-1/tokens',
      'stdout of rollcall host add',
      'stdout of rollcall host token',
    ]);
    for (const prefix of ['rcb', 'rcc', 'rcf']) expect(findTokens(prefix)).toEqual([]);
  });
});

/** Sends valid, revoked and invalid operator tokens over TCP. */
async function exerciseOperatorTokens(at: Fleet): Promise<void> {
  const { operatorsAddress } = await at.ask<HubStatusAnswer>('GET', '/v1/status');
  const added = await at.rollcall('operator', 'add', 'ada', '--role', 'operator', '--json');
  const ada = added.json<OperatorToken>().token;
  const grace = (await at.ask<OperatorToken>('POST', '/v1/operators', { name: 'grace', role: 'operator' })).token;
  const rotated = await at.rollcall('operator', 'rotate-token', 'grace');
  const again = /rco_[A-Za-z0-9_-]+/.exec(rotated.stdout)?.[0];
  if (again === undefined) throw new Error('no token was shown');
  operatorTokens.push(ada, grace, again);
  for (const [index, token] of [...operatorTokens, `${ada.slice(0, -1)}x`].entries()) {
    const file = at.write(`operator-${index}.token`, token);
    const to = [
      '--hub',
      `https://${operatorsAddress}`,
      '--operator-token-file',
      file,
      '--hub-root-file',
      at.files.hubRoot,
    ];
    await Promise.all([at.rollcall('host', 'list', ...to), at.rollcall('operator', 'list', ...to, '--json')]);
  }
  await at.rollcall('operator', 'remove', 'ada', '--yes');
  await at.rollcall('operator', 'list', '--json');
}

/** Issues, uses, misuses and revokes random host tokens. */
async function exerciseHostTokens(at: Fleet): Promise<void> {
  const added = await at.rollcall('host', 'add', 'printer-1', '--token');
  const first = /rch_[A-Za-z0-9_-]+/.exec(added.stdout)?.[0];
  const issued = await at.rollcall('host', 'token', 'printer-1', '--json');
  const second = issued.json<{ token: string; id: string }>();
  const other = (await at.ask<{ token: string }>('POST', '/v1/hosts', { host: 'printer-2', token: true })).token;
  if (first === undefined) throw new Error('no token was shown');
  hostTokens.push(first, second.token, other);
  const ask = (method: string, path: string, authorization: string, id: string) => {
    const headers = [
      ['Authorization', authorization],
      ['X-Rollcall-Host', id],
    ] as const;
    return exchange({ port: at.port }, { method, path, headers }, at.recorder);
  };
  for (const token of hostTokens) {
    for (const id of ['printer-1', 'raw-1', 'nobody']) {
      await ask('GET', '/v1/whoami', `Bearer ${token}`, id);
      await ask('POST', '/v1/heartbeat', `Bearer ${token}`, id);
    }
    await ask('GET', '/v1/whoami', token, 'printer-1');
  }
  for (const words of [
    ['host', 'show', 'printer-1'],
    ['host', 'token', 'printer-1'],
    ['host', 'drop-token', 'printer-1', second.id, '--yes'],
    ['host', 'token', 'nobody'],
  ]) {
    await at.rollcall(...words, ...(words[1] === 'token' ? ['--quiet'] : ['--json']));
  }
  // Neither can be pinned, and a rotation of the master would wait for both.
  await at.rollcall('host', 'evict', 'printer-2', '--yes');
  await at.rollcall('host', 'remove', 'printer-1', '--yes');
}

function findTokens(prefix: string): readonly string[] {
  const token = new RegExp(`${prefix}_[A-Za-z0-9_-]{22,}`);
  const showing = fleet()
    .recorder.all()
    .filter(({ bytes }) => token.test(bytes.toString('latin1')));
  return [...new Set(showing.map(({ from, label }) => `${from} of ${label}`))].sort();
}

async function exerciseFleet(at: Fleet): Promise<void> {
  const raw = await joinRawHost(at, 'raw-1');
  let other = await joinRawHost(at, 'raw-2');
  hostKeys.push(raw.hostKey, other.hostKey);
  const agent = await at.joinAgent('agent-1');
  tokens.push(readFileSync(join(at.dir, 'agent-1.token'), 'utf8'));
  const added = await at.rollcall('host', 'add', 'invited');
  const shown = /rce_[A-Za-z0-9_-]+/.exec(added.stdout)?.[0];
  if (shown === undefined) throw new Error('no token was shown');
  tokens.push(shown);
  await firstUse(at);
  keepMasters(at);

  // Read-only commands, as text and as JSON.
  for (const command of [
    ...['hub status', 'hub readiness', 'host list', 'host show agent-1', 'pin list', 'pin show agent-1'],
    ...['pin exposure', 'secret list', 'rotation list', 'rotation status', 'audit list', 'host show nobody'],
    `agent status --state ${at.stateOf('agent-1')}`,
  ]) {
    const words = command.split(' ');
    await Promise.all([at.rollcall(...words), at.rollcall(...words, '--json')]);
  }
  for (const path of ['/healthz', '/readyz', '/version', '/v1/trust-bundle', '/v1/nothing']) {
    await exchange({ port: at.port }, { method: 'GET', path }, at.recorder);
  }

  await exerciseOperatorTokens(at);
  await exerciseHostTokens(at);

  // Error paths.
  await raw.heartbeat({ bearer: bearerOf(planted, 'raw-2', 1) });
  await raw.heartbeat({ body: { host: 'raw-2' } });
  await raw.heartbeat({ body: { seq: -1 } });
  await raw.heartbeat({ hostKey: { suite: 'x25519', public: Buffer.from(planted).toString('base64url') } });
  await at.rollcall('secret', 'import', 'master', '--file', at.write('again', planted));
  await at.askRaw('POST', '/v1/secrets', { name: 'master', value: Buffer.from(planted).toString('base64url') });
  await at.askRaw('POST', '/v1/secrets', { name: 7, value: Buffer.from(planted).toString('base64url') });
  await createRawHost(at, 'invited', readHubRootFile(at).root).join(tokens[0] ?? '');

  // Changes of trust.
  const next = generateHostKey(random);
  hostKeys.push(next);
  await raw.heartbeat({ hostKey: next });
  await at.ask('GET', '/v1/pins');
  await at.askRaw('POST', '/v1/pins/raw-1/reject', { fingerprint: next.public.fingerprint });
  await at.rollcall(
    'pin',
    'confirm',
    'old-1',
    '--fingerprint',
    (await at.host('old-1')).pin?.fingerprint ?? '',
    '--json',
  );
  await raw.heartbeat({ hostKey: next });
  await at.rollcall('pin', 'approve', 'raw-1', '--fingerprint', next.public.fingerprint, '--yes');
  raw.hostKey = next;
  await raw.settle();
  const rejoined = await at.ask<{ token: string }>('POST', '/v1/hosts/raw-2/rejoin', {});
  tokens.push(rejoined.token);
  other = createRawHost(at, 'raw-2', readToken(rejoined.token).root);
  await other.join(rejoined.token);
  await other.settle();
  await at.rollcall('host', 'rejoin', 'agent-1');
  await at.rollcall('host', 'evict', 'old-2', '--yes');
  await at.ask('POST', '/v1/hosts/old-2/remove');
  await at.ask('POST', '/v1/hosts/invited/evict', { ban: true });
  await at.rollcall('host', 'remove', 'invited', '--yes');

  // Two rotations, the second after a leak; a restart and a kill between.
  await rotate(at, [raw, other]);
  await at.hub().kill('SIGTERM');
  await at.startHub();
  await agent.kill('SIGKILL');
  at.startAgent('agent-1', '--join', join(at.dir, 'agent-1.token'));
  await rotate(at, [raw, other], '--reason', 'leak', '--deadline', '2h');
  await at.askRaw('POST', '/v1/rotations/master/retire', { now: true, exclude: ['old-1'] });
  await at.askRaw('POST', '/v1/rotations/master/advance', {});
  await raw.settle();
  await askEveryRoute(at);
  keepFiles(at);
}

async function firstUse(at: Fleet): Promise<void> {
  const { root } = readHubRootFile(at);
  for (const id of ['old-1', 'old-2']) {
    await at.addHost(id, { existing: true });
    const host = createRawHost(at, id, root, bearerOf(planted, id, 1));
    hostKeys.push(host.hostKey);
    await host.heartbeat();
    await at.waitUntil('it is eligible', async () => {
      const { eligible } = await at.ask<{ eligible: { id: string }[] }>('GET', '/v1/first-use');
      return eligible.some((seen) => seen.id === id);
    });
    await at.rollcall('pin', 'accept-first-use', 'on', '--until', '1h', '--exposed', '9');
    await host.settle();
  }
  await at.rollcall('pin', 'accept-first-use', 'off');
  await at.ask('PUT', '/v1/first-use', { on: false });
}

async function rotate(at: Fleet, raws: readonly RawHost[], ...flags: readonly string[]): Promise<void> {
  const started = await at.rollcall('rotation', 'start', 'master', ...flags);
  if (started.code !== 0) throw new Error(started.stderr);
  keepMasters(at);
  const wanted = [...masters.keys()].at(-1);
  await at.waitUntil('every host has switched', async () => {
    for (const host of raws) await host.settle();
    const proven = await Promise.all(['raw-1', 'raw-2', 'agent-1'].map((id) => at.host(id)));
    return proven.every((host) => host.proven['master']?.version === wanted);
  });
  const retired = await at.rollcall('rotation', 'retire', '--now', '--exclude', 'old-1', '--yes');
  if (flags.length === 0 && retired.code !== 0) throw new Error(retired.stderr + retired.stdout);
}

/** Calls each route once and records the response. */
async function askEveryRoute(at: Fleet): Promise<void> {
  const { url } = JSON.parse((await at.rollcall('dashboard', '--json')).stdout) as { url: string };
  const headers = await openSession(url);
  const texts = { code: url.split('=')[1], cookie: headers.cookie.split('=')[1], csrf: headers['x-csrf-token'] };
  for (const [name, text = ''] of Object.entries(texts))
    sessionSecrets.push({ name, bytes: Buffer.from(text, 'base64url') });
  for (const { method, path } of Object.values(routes).filter(({ listener }) => listener === 'dashboard')) {
    const response = await fetch(new URL(path, url), { method, headers });
    at.recorder.keep('response', `${method} ${path}`, Buffer.from(await response.arrayBuffer()));
  }
  for (const { listener, method, path } of Object.values(routes)) {
    const filled = path.replace(':host', 'raw-1').replace(':id', 'master').replace(':name', 'nobody');
    const isDone = /^\/v1\/hosts\/.*(?:evict|remove|rejoin)$/.test(path);
    const body = path === routes.containHost.path ? { dryRun: true } : {};
    if (listener === 'operator' && !isDone) await at.askRaw(method, filled, method === 'GET' ? undefined : body);
    if (listener === 'fleet') await exchange({ port: at.port }, { method, path: filled }, at.recorder);
    if (listener === 'agent') {
      await exchange({ socket: join(at.stateOf('agent-1'), 'agent.sock') }, { method, path }, at.recorder);
    }
    if (listener === 'metrics') at.recorder.keep('response', `${method} ${path}`, Buffer.from(await at.metrics()));
  }
}

function keepMasters(at: Fleet): void {
  for (const [version, master] of at.store().masters()) masters.set(version, master);
}

/** Records every file in the hub's data directory. */
function keepFiles(at: Fleet): void {
  const dir = join(at.files.database, '..');
  for (const name of readdirSync(dir)) {
    const path = join(dir, name);
    try {
      if (statSync(path).isFile()) at.recorder.keep('file', name, readFileSync(path));
    } catch (error) {
      if ((error as { code?: string }).code !== 'ENOENT') throw error;
      // The running hub has renamed a temporary file. Start again, to read it under its new name.
      keepFiles(at);
      return;
    }
  }
}

function allSecrets(at: Fleet): readonly KnownSecret[] {
  const read = (file: string) => Uint8Array.from(Buffer.from(readFileSync(file, 'utf8').trim(), 'base64url'));
  const derived = [...masters].flatMap(([version, master]) => [
    { name: `master ${version}`, bytes: master },
    { name: `sso seed ${version}`, bytes: deriveSsoSeed(master) },
    ...hosts.flatMap((host) =>
      incarnations.flatMap((incarnation) =>
        purposes.map((purpose) => ({
          name: `${purpose} key of ${host}, incarnation ${incarnation}, version ${version}`,
          bytes: deriveHostKey(master, purpose, host, incarnation),
        })),
      ),
    ),
  ]);
  const ofTokens = tokens.flatMap((token, index) => {
    const { secret } = readToken(token);
    return [
      { name: `joining secret ${index}`, bytes: secret.reveal() },
      { name: `joining key ${index}`, bytes: joinKey(secret) },
    ];
  });
  return [
    ...derived,
    ...hostKeys.map((pair, index) => ({ name: `host key ${index}`, bytes: pair.private.reveal() })),
    ...at.store().hubSecrets(),
    { name: 'key-encryption key', bytes: read(at.files.kek) },
    { name: 'hub root', bytes: read(at.files.offlineKey) },
    ...ofTokens,
  ];
}
