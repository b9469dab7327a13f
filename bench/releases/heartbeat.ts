/**
 * Compares the heartbeats per processor second of the hub at `HEAD` and of release 0.3.0. Both are bundled in the same way.
 * Each host has three shared tokens with a token file each, and shows them as the agent of its hub's release does.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeBase64url, encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveProofKey } from '@rollcall/core/internal/proofs';
import { deriveHostKey, encodeToken, tokenFileDigest } from '@rollcall/core/keys';
import { type HeartbeatBody, version } from '@rollcall/protocol';
import { buildRelease, releases } from '../../tests/e2e/harness/previous-release.ts';
import { freePort } from '../free-port.ts';
import type { LoadAnswers } from '../heartbeat/load.ts';
import { startProcess, usableCores } from '../heartbeat/process.ts';
import { askOperator, type HubAddress, joinRegistry, readOperator, toRequest } from '../heartbeat/registry.ts';
import { atLeast, figure, median } from '../measure.ts';

const RELEASE = '0.3.0';
const HOSTS = 400;
const ROUNDS = 7;
const ROUND_MS = 700;
const WARM_UP_MS = 2_000;
const TICKS_PER_SECOND = 100;

const master = randomBytes(32);
const tokens = ['api', 'metrics', 'queue'].map((secret) => ({ secret, value: encodeToken('rcf', randomBytes(32)) }));
const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
const [hubCore, loadCore] = usableCores();
const load = startProcess<LoadAnswers>('load.ts', [], loadCore);
const stops: (() => Promise<unknown>)[] = [() => load.end()];

interface RunningHub extends HubAddress {
  readonly name: string;
  readonly pid: number;
}

try {
  const released = await start(
    RELEASE,
    await buildRelease(releases.find(({ name }) => name === RELEASE)?.commit ?? ''),
  );
  const current = await start(version, await buildRelease('HEAD', dir));
  // Together, or one hub would close its idle connections while hosts join the other.
  const [before, now] = await Promise.all([prepare(released), prepare(current)]);
  for (const { name } of [before, now]) await load.ask('run', { name, ms: WARM_UP_MS });
  const rounds: { asDigest: boolean; before: number; now: number }[] = [];
  for (let round = 0; round < 2 * ROUNDS; round += 1) {
    const asDigest = round % 2 === 1;
    rounds.push({ asDigest, before: await measure(before, asDigest), now: await measure(now, asDigest) });
  }
  const kinds = Map.groupBy(rounds, ({ asDigest }) => (asDigest ? 'digest' : 'body'));
  const results = [...kinds].flatMap(([kind, all]) => [
    figure(
      `heartbeat-release.${kind}_before`,
      median(all.map((one) => one.before)),
      `per processor second at ${RELEASE}`,
    ),
    atLeast(`heartbeat-release.${kind}_of_before`, median(all.map((one) => one.now / one.before)), 'of it', 1),
  ]);
  process.stdout.write(JSON.stringify(results));
} finally {
  for (const stop of stops) await stop();
  rmSync(dir, { recursive: true, force: true });
}

async function prepare(hub: RunningHub): Promise<RunningHub> {
  const { name } = hub;
  const joined = await joinRegistry(hub, HOSTS, undefined, master);
  for (const { secret, value } of tokens)
    await askOperator(hub, '/v1/secrets', { name: secret, value: encodeBase64url(utf8(value)), usedBy: ['all'] });
  await load.ask('open', { name, port: hub.port, requests: joined.map((request) => withTokens(hub, request)) });
  // A hub that ignored the proofs would look fast.
  const metrics = await (await fetch(`http://127.0.0.1:${hub.metricsPort}/metrics`)).text();
  assert.match(metrics, new RegExp(`^rollcall_secret_uses_total\\{secret="api",kind="current"\\} ${HOSTS}$`, 'm'));
  return hub;
}

async function start(name: string, main: string): Promise<RunningHub> {
  const data = join(dir, name);
  const port = await freePort();
  const metricsPort = await freePort();
  const init = ['--dir', data, '--root-key-file', `${data}.key`, '--listen', `127.0.0.1:${port}`];
  execFileSync(process.execPath, [main, 'hub', 'init', ...init], { stdio: 'pipe' });
  const node = [process.execPath, main, 'hub', 'start', '--dir', data, '--metrics', `127.0.0.1:${metricsPort}`];
  const [command = '', ...args] = loadCore === undefined ? node : ['taskset', '-c', String(hubCore), ...node];
  const child = spawn(command, args, { stdio: 'ignore' });
  const ended = once(child, 'exit');
  stops.push(() => {
    child.kill('SIGKILL');
    return ended;
  });
  const hub = { name, pid: child.pid ?? 0, port, metricsPort, operatorSocket: join(data, 'operator.sock') };
  for (let tries = 0; (await readOperator(hub, '/v1/hosts').catch(() => undefined)) === undefined; tries += 1) {
    assert.ok(tries < 600 && child.exitCode === null, `hub ${name} did not start`);
    await sleep(100);
  }
  return hub;
}

function withTokens(hub: RunningHub, request: string): string {
  const host = /x-rollcall-host: (\S+)/.exec(request)?.[1] ?? '';
  const body = JSON.parse(request.slice(request.indexOf('{'))) as HeartbeatBody;
  const keyFor = (purpose: string): Uint8Array => deriveHostKey(master, purpose, host, 1);
  const sendsValues = hub.name === RELEASE;
  const key = sendsValues ? keyFor('heartbeat') : (deriveProofKey(keyFor) as Uint8Array);
  const proofs = tokens.map(({ secret, value }) => ({
    secret,
    version: 1,
    digest: encodeHex(tokenFileDigest(key, secret, utf8(value))),
  }));
  const text = toRequest(hub, host, encodeToken('rcb', keyFor('heartbeat')), {
    ...body,
    agent: { version: hub.name },
    held: { ...body.held, ...Object.fromEntries(tokens.map(({ secret }) => [secret, { epoch: 1, revision: 1 }])) },
    tokens: tokens.map(({ secret }) => ({
      secret,
      counter: body.instance,
      uses: [{ version: 1, count: 0 }],
      samples: [],
    })),
    tokenFiles: proofs.map((proof) => ({ ...proof, name: proof.secret, revision: 1, state: 'reloaded' })),
    ...(!sendsValues && { proofs }),
  });
  const headers = sendsValues ? tokens.map(({ value }) => `x-node-token: ${value}\r\n`) : [];
  return text.replace('content-type:', `${headers.join('')}content-type:`);
}

async function measure({ name, pid }: RunningHub, asDigest: boolean): Promise<number> {
  const before = cpuSeconds(pid);
  const { heartbeats } = await load.ask('run', { name, ms: ROUND_MS, asDigest });
  // The count leaves out the heartbeats that were under way at the end.
  return (heartbeats + HOSTS - 1) / (cpuSeconds(pid) - before);
}

function cpuSeconds(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/.*\) /, '').split(' ');
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}
