/** Token files with a certificate. openssl and Java's keytool judge the formats. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { promisify } from 'node:util';
import type { TokenFileConfig } from '@rollcall/protocol';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { IDENTITY, stateWithIdentity, svidOf, withAnotherRoot } from '../identities/svid.fixture.ts';
import type { HeldIdentity, Svid } from '../identities/svid.ts';
import { hasStaleFiles } from './report-token-files.ts';
import { IDENTITY_RELOAD_SETTLE_MS } from './run-reload.ts';
import { FakeProcesses, makePlace, type Place, type Running, runTokenFiles } from './running-token-files.fixture.ts';
import { tokenFileConfig } from './token-file.fixture.ts';

let place: Place;
let running: Running;
let processes: FakeProcesses;

beforeEach(() => {
  place = makePlace();
  processes = new FakeProcesses();
});
afterEach(async () => {
  await running.stop();
  place.clear();
});

function start(changes: Partial<TokenFileConfig> = {}): void {
  running = runTokenFiles(place, [tokenFileConfig(place.path, { secret: IDENTITY, ...changes })], [], { processes });
}

async function hold(svid: Svid): Promise<void> {
  running.tokenFiles.holdIdentities(() => svid);
  await running.until('web', { stamp: svid.digest });
}

const stale = (held: HeldIdentity) => hasStaleFiles(running.tokenFiles.states(), () => held);
const read = (name: string) => readFileSync(`${place.path}/${name}`, 'utf8');
const run = (program: string, args: string) =>
  spawnSync(program, args.split(' '), { cwd: place.path, encoding: 'utf8' });
const isMissing = (program: string) => spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0;

// Skipped without openssl.
it.skipIf(isMissing('openssl'))('openssl finds the same key and certificates in PEM and PKCS#12', async () => {
  start();
  await hold(svidOf(withAnotherRoot(stateWithIdentity())));
  const unpack = (file: string, password = 'changeit') =>
    run('openssl', `pkcs12 -in ${file} -nodes -passin pass:${password}`);
  const pemOf = (file: string) =>
    unpack(file)
      .stdout.match(/-----BEGIN[^:]*?END [A-Z ]+-----\n/g)
      ?.join('');
  for (const purpose of ['sslclient', 'sslserver'])
    expect(run('openssl', `verify -x509_strict -purpose ${purpose} -CAfile bundle.pem cert.pem`).status).toBe(0);
  expect(read('combined.pem')).toBe(read('cert.pem') + read('key.pem'));
  expect(pemOf('keystore.p12')).toBe(read('combined.pem'));
  expect(pemOf('truststore.p12')).toBe(read('bundle.pem'));
  expect(unpack('truststore.p12', 'wrong').status).toBe(1);
});

// Skipped without Java.
it.skipIf(isMissing('keytool'))('Java can sign with the key, and trusts every root', async () => {
  start();
  await hold(svidOf(withAnotherRoot(stateWithIdentity())));
  expect(run('keytool', '-certreq -alias rollcall -keystore keystore.p12 -storepass changeit').stdout).toContain(
    'CERTIFICATE REQUEST',
  );
  expect(
    run('keytool', '-list -keystore truststore.p12 -storepass changeit').stdout.match(/trustedCertEntry/g),
  ).toHaveLength(2);
});

it('a new bundle counts only after the files are written and the program has reloaded', async () => {
  const settle = async () => {
    await running.clock.advance(IDENTITY_RELOAD_SETTLE_MS);
    return running.tokenFiles.states()[0]?.state;
  };
  const durable = stateWithIdentity();
  const first = svidOf(durable);
  const second = svidOf(withAnotherRoot(durable));
  start({ reload: { by: 'command', command: ['/bin/reload'], timeoutMs: 1_000 } });
  await hold(first);
  expect(stale(first)).toBe(true);
  await expect.poll(settle, { timeout: 10_000 }).toBe('reloaded');
  expect([stale(first), stale(second)]).toEqual([false, true]);

  processes.outcome = () => ({ kind: 'exited', status: 1 });
  await hold(second);
  await running.until('web', { problem: 'token_file_reload_failed' });
  expect(stale(second)).toBe(true);
  processes.outcome = () => ({ kind: 'exited', status: 0 });
  await expect.poll(settle, { timeout: 10_000 }).toBe('reloaded');
  expect(stale(second)).toBe(false);
});

it('keeps the files across a restart, and removes every key once the identity is unassigned', async () => {
  const svid = svidOf();
  start();
  await hold(svidOf());
  await hold(svid);
  const before = readdirSync(place.directory);
  await running.stop();
  start();
  await hold(svid);
  expect(readdirSync(place.directory)).toEqual(before);
  running.tokenFiles.holdIdentities(() => 'unassigned');
  await running.until('web', { problem: 'identity_not_assigned' });
  expect([readdirSync(place.directory), stale('unassigned')]).toEqual([[], false]);
});

it('writes the files once the identity is assigned', async () => {
  start();
  running.tokenFiles.holdIdentities(() => 'unassigned');
  await running.until('web', { problem: 'identity_not_assigned' });
  await hold(svidOf());
  expect(running.tokenFiles.states()[0]?.problem).toBeUndefined();
  expect(read('cert.pem')).toContain('BEGIN CERTIFICATE');
});

/** Reads pairs in three ways, until there were enough reads and renewals, and until the unsafe way has failed. */
const reader = `
const { readFileSync, realpathSync } = require('node:fs');
const { X509Certificate, createPrivateKey } = require('node:crypto');
const path = process.argv[1];
const pairIn = (directory) => readFileSync(directory + '/cert.pem', 'utf8') + readFileSync(directory + '/key.pem', 'utf8');
const ways = {
  combined: () => readFileSync(path + '/combined.pem', 'utf8'),
  resolved: () => pairIn(realpathSync(path)),
  unsafe: () => pairIn(path),
};
const mismatches = { combined: 0, resolved: 0, unsafe: 0 };
const pairs = new Map();
for (let reads = 0; reads < 10000 || pairs.size < 30 || mismatches.unsafe === 0; ) {
  try {
    for (const [way, read] of Object.entries(ways)) {
      const pair = read();
      if (!pairs.has(pair)) pairs.set(pair, new X509Certificate(pair).checkPrivateKey(createPrivateKey(pair)));
      if (!pairs.get(pair)) mismatches[way] += 1;
    }
    reads += 1;
  } catch (error) {
    // Two renewals happened during one read.
    if (error.code !== 'ENOENT') throw error;
  }
}
console.log(JSON.stringify(mismatches));
`;

it('ten thousand reads during renewals never give a certificate with another key', async () => {
  start();
  await hold(svidOf());
  const reading = promisify(execFile)(process.execPath, ['-e', reader, place.path], { timeout: 100_000 });
  while (reading.child.exitCode === null && !reading.child.killed) await hold(svidOf());
  const { unsafe, ...safe } = JSON.parse((await reading).stdout);
  expect(safe).toEqual({ combined: 0, resolved: 0 });
  // Control: following the link twice does mix two renewals.
  expect(unsafe).toBeGreaterThan(0);
}, 120_000);

it('writes a renewed certificate without reading other files, and still checks those each minute', async () => {
  const other = tokenFileConfig(`${place.directory}/other`, { name: 'other', secret: '/service/other' });
  running = runTokenFiles(place, [other, tokenFileConfig(place.path, { secret: IDENTITY })], []);
  const state = stateWithIdentity();
  const first = svidOf(state);
  const next = svidOf(withAnotherRoot(state));
  const untilAsleep = () => expect.poll(() => running.clock.pending, { timeout: 10_000 }).toBeGreaterThan(0);
  await hold(first);
  await running.nextMinute();
  rmSync(other.path);
  await running.clock.advance(40_000);
  running.tokenFiles.holdIdentities((name) => (name === IDENTITY ? next : first));
  await running.until('web', { stamp: next.digest });
  await untilAsleep();
  expect(existsSync(other.path)).toBe(false);
  await running.clock.advance(20_000);
  await expect.poll(() => existsSync(other.path), { timeout: 10_000 }).toBe(true);
});
