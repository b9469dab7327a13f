import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type PodAnswer, parseAnswer, proofOf, USES_HEADER } from '@rollcall/run/internal/pods';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type OpenRelay, openRelay } from './relay-server.ts';

const OLD = { version: 1, token: 'old-token' };
const NEW = { version: 2, token: 'new-token' };
const versions = [OLD, NEW].map(({ version, token }) => ({ version, sha256: hash('sha256', token) }));
const use = { version: 1, source: '10.0.0.7', userAgent: 'report/1', count: 3 };

let directory: string;
let relay: OpenRelay;
let nowMs = 0;
let onSleep: (() => Promise<unknown>) | undefined;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'relay-'));
  mount({});
  relay = await open(0);
});

afterEach(async () => {
  onSleep = undefined;
  await relay.close();
  rmSync(directory, { recursive: true });
});

function open(port: number): Promise<OpenRelay> {
  const sleep = async (ms: number): Promise<void> => {
    nowMs += ms;
    await onSleep?.();
  };
  return openRelay({ monotonic: () => nowMs, sleep }, directory, { host: '127.0.0.1', port });
}

function mount(changes: object): void {
  const tokens = { send: 1, accept: [OLD], disabled: [], socket: join(directory, 's'), ...changes };
  writeFileSync(join(directory, 'tokens.json'), JSON.stringify(tokens));
}

async function report(...uses: readonly object[]): Promise<number | undefined> {
  const sent = request({ socketPath: join(directory, 's'), method: 'POST', path: '/v1/usage', agent: false });
  const [response] = (await once(sent.end(JSON.stringify({ uses })), 'response')) as [IncomingMessage];
  return response.resume().statusCode;
}

async function ask({ token }: typeof OLD): Promise<PodAnswer | number> {
  const headers = { [USES_HEADER]: JSON.stringify({ proofs: [proofOf(token)], versions, run: '', after: 0 }) };
  const response = await fetch(`http://127.0.0.1:${relay.port}`, { headers });
  return response.ok ? parseAnswer(new Uint8Array(await response.arrayBuffer())) : response.status;
}

it('keeps the uses from before the first question, and shows that the mount lacks a version', async () => {
  expect([await report(use), await report(use)]).toEqual([204, 204]);
  expect(await ask(OLD)).toMatchObject({ uses: [{ ...use, count: 6 }], accepts: [1], holds: 1, flags: [] });
});

it('counts the callers of a disabled token, but answers none of them', async () => {
  mount({ send: 2, accept: [NEW], disabled: versions.slice(0, 1) });
  await report(use);
  expect(await ask(OLD)).toBe(401);
  expect(await ask(NEW)).toMatchObject({ uses: [use], accepts: [2], holds: 2 });
});

it('keeps its tokens if the file is damaged', async () => {
  mount({ accept: null });
  expect(await ask(OLD)).toMatchObject({ accepts: [1] });
});

it('counts the known versions of a report, and tells the agent of an unreadable one', async () => {
  expect(await report({ ...use, version: 9 }, use)).toBe(422);
  expect(await ask(OLD)).toMatchObject({ uses: [use], flags: [] });
  expect(await report({})).toBe(400);
  expect(await ask(OLD)).toMatchObject({ flags: ['lost'] });
});

it('hands over its last callers before it stops', async () => {
  const answers: (PodAnswer | number)[] = [];
  await report(use);
  onSleep = async () => answers.push(await ask(OLD));
  await relay.close();
  expect(answers.at(-1)).toMatchObject({ uses: [use], flags: ['last'] });
});

it('says why it cannot start', async () => {
  await expect(open(relay.port)).rejects.toMatchObject({ code: 'relay_listen_failed' });
  mount({ socket: join(directory, 'unmounted/s') });
  await expect(open(0)).rejects.toMatchObject({ code: 'relay_listen_failed' });
  mount({ socket: undefined });
  await expect(open(0)).rejects.toMatchObject({ code: 'relay_tokens_unusable' });
});
