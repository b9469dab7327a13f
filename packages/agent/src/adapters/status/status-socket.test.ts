import { once } from 'node:events';
import { mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { request } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { FakeClock } from '@rollcall/core/testing';
import { type AgentStatusAnswer, agentRoutes } from '@rollcall/protocol';
import { createLog } from '@rollcall/protocol/adapters/log';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { describeAgent } from '../../doctor/agent-status.ts';
import { durableState, random } from '../../fleet.fixture.ts';
import { watchLease } from '../../hub/lease.ts';
import { createAcceptance } from '../../listener/acceptance.ts';
import { holding, tokenRevision, tokenText } from '../../listener/listener.fixture.ts';
import { decideStart } from '../../startup/start.ts';
import { createHostHandler } from '../listener/host-server.ts';
import { askProbe, askReload, askStatus, type StatusAgent, type StatusSocket, serveStatus } from './status-socket.ts';

const status: AgentStatusAnswer = describeAgent(decideStart(durableState(), {}, random));
const clock = new FakeClock();
const ports = { clock, log: createLog('silent') };
const agent: StatusAgent = {
  lease: watchLease(clock, { info: () => undefined, warn: () => undefined }),
  describe: () => status,
  setInventory: () => undefined,
  reload: async () => ({ changed: ['log_level'], needRestart: [] }),
};
let directory: string;
let socket: StatusSocket | undefined;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollcall-status-'));
});

afterEach(async () => {
  await socket?.close();
  socket = undefined;
  await rm(directory, { recursive: true });
});

function statusOf(path: string, method = 'GET', headers: Record<string, string> = {}): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    request({ socketPath: join(directory, 'agent.sock'), path, method, headers }, (answer) => {
      answer.resume();
      resolve(answer.statusCode);
    })
      .once('error', reject)
      .end();
  });
}

describe('the status socket', () => {
  it('serves the status to its owner only', async () => {
    socket = await serveStatus(directory, agent, ports);
    expect(await askStatus(directory)).toEqual(status);
    expect((await stat(join(directory, 'agent.sock'))).mode & 0o777).toBe(0o600);
    expect(await readdir(directory)).toEqual(['agent.sock']);
  });

  it('replaces a socket left by a killed agent', async () => {
    await writeFile(join(directory, 'agent.sock'), '');
    socket = await serveStatus(directory, agent, ports);
    expect((await askStatus(directory)).host).toBe(status.host);
  });

  it('rejects unknown routes and wrong methods', async () => {
    socket = await serveStatus(directory, agent, ports);
    expect(await statusOf('/v1/status')).toBe(200);
    expect(await statusOf('/v1/status?verbose')).toBe(200);
    expect(await statusOf('/v1/secrets')).toBe(404);
    expect(await statusOf('/v1/status', 'POST')).toBe(405);
    expect(await statusOf('/v1/reload', 'GET')).toBe(405);
    expect(await statusOf('/v1/reload', 'POST')).toBe(200);
  });

  it('forwards a reload and returns its result or error', { tags: ['injects-bug'] }, async () => {
    socket = await serveStatus(directory, agent, ports);
    expect(await askReload(directory)).toEqual({ changed: ['log_level'], needRestart: [] });
    await socket.close();
    const problems = ['agent.yaml:1: heartbeat: unknown'];
    const reload = () => Promise.reject(new RollcallError('config_invalid', { problems }));
    socket = await serveStatus(directory, { ...agent, reload }, ports);
    await expect(askReload(directory)).rejects.toMatchObject({ code: 'config_invalid', details: { problems } });
    await socket.close();
    socket = await serveStatus(directory, { ...agent, reload: () => Promise.reject(new Error('hunter2')) }, ports);
    await expect(askReload(directory)).rejects.toMatchObject({ code: 'internal', details: { problems: [] } });
  });

  it('requires a credential for the host’s routes but not for the control routes', async () => {
    const acceptance = createAcceptance(holding([tokenRevision(1, [1])]));
    const view = { host: 'agent-7', version: 'x', acceptance, isOwnProbe: () => false };
    const readiness = () => ({ status: 'ready', lastAnswerAt: null }) as const;
    const seen: string[] = [];
    const handle = createHostHandler(
      () => ({ ...view, readiness }),
      ({ answer, address }) => seen.push(`${address} ${answer.route} ${answer.status}`),
    );
    const probe = () => Promise.reject(new RollcallError('listener_unconfirmed'));
    socket = await serveStatus(directory, { ...agent, handle, probe }, ports);
    expect(await statusOf('/v1/echo')).toBe(401);
    expect(await statusOf('/v1/nothing')).toBe(401);
    expect(await statusOf('/v1/echo', 'GET', { 'x-node-token': tokenText(1) })).toBe(200);
    expect(await statusOf('/healthz')).toBe(200);
    expect(seen).toEqual(['unix  401', 'unix  401', 'unix /v1/echo 200', 'unix /healthz 200']);
    expect((await askStatus(directory)).host).toBe(status.host);
    await expect(askProbe(directory)).rejects.toMatchObject({ code: 'listener_unconfirmed' });
  });

  it('is removed on shutdown, after which requests fail with agent_not_running', async () => {
    await expect(askStatus(directory)).rejects.toMatchObject({
      code: 'agent_not_running',
      details: { hint: expect.stringContaining(`agent join --state ${directory}`) },
    });
    const stopped = await serveStatus(directory, agent, ports);
    await stopped.close();
    expect(await readdir(directory)).toEqual([]);
    await expect(askStatus(directory)).rejects.toMatchObject({ code: 'agent_not_running' });
  });

  it('waits a minute for a busy agent, and does not report it as stopped', async () => {
    const timeout = new AbortController();
    const timer = vi.spyOn(AbortSignal, 'timeout').mockReturnValue(timeout.signal);
    onTestFinished(() => timer.mockRestore());
    const reload = () => new Promise<never>(() => timeout.abort());
    socket = await serveStatus(directory, { ...agent, reload }, ports);
    expect(await askStatus(directory)).toEqual(status);
    await expect(askReload(directory)).rejects.toMatchObject({ code: 'agent_no_answer' });
    expect(timer.mock.calls).toEqual([[60_000], [60_000]]);
  });

  it('rejects a path that is too long for a socket', async () => {
    const long = join(directory, 'x'.repeat(100));
    await expect(serveStatus(long, agent, ports)).rejects.toMatchObject({ code: 'socket_path_too_long' });
    await expect(askStatus(long)).rejects.toMatchObject({ code: 'socket_path_too_long' });
  });
});

it('logs an internal error without its message, but no refusal or dropped request', async () => {
  const error = vi.fn();
  const reload = () => Promise.reject(new TypeError('hunter2'));
  socket = await serveStatus(directory, { ...agent, reload }, { clock, log: { ...ports.log, error } });
  const { method, path } = agentRoutes.setInventory;
  const partial = `${method} ${path} HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{`;
  await once(connect(join(directory, 'agent.sock')).end(partial).resume(), 'close');
  await expect(askProbe(directory)).rejects.toMatchObject({ code: 'listener_not_configured' });
  await expect(askReload(directory)).rejects.toMatchObject({ code: 'internal' });
  expect(error.mock.calls).toEqual([
    ['a request to the agent failed', { code: 'internal', route: '/v1/reload', cause: 'TypeError' }],
  ]);
});
