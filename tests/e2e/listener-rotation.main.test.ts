/**
 * Rotates a shared token while programs continuously call the hosts' listeners with their current token. This tests the
 * containment guarantee end to end.
 */
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RotationStatus } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { exchange } from './harness/exchange.ts';
import { freePort } from './harness/fleet.ts';
import { acceptNoService } from './harness/token-fleet.ts';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet({ hubFlags: ['--heartbeat', '200ms', '--quiet-window', '2s'] });
const TOKEN = 'a-shared-token-of-an-older-fleet';

async function startHost(id: string, isReachable: boolean) {
  const port = await freePort();
  const address = `127.0.0.1:${port}`;
  const body = isReachable ? { address } : {};
  const joinTokenFile = fleet().write(`${id}.token`, await fleet().addHost(id, body));
  const files = join(fleet().dir, `files-${id}`);
  mkdirSync(files, { mode: 0o700 });
  const tokenFile = { name: 'web', path: join(files, 'token'), secret: 'api' };
  const config = fleet().write(
    `${id}.yaml`,
    `join: ${joinTokenFile}\nlisten: ${address}\ntoken_files: [${JSON.stringify(tokenFile)}]\n`,
  );
  fleet().startAgent(id, '--config', config);
  await fleet().waitUntil(`${id} listens`, async () => (await fleet().agentStatus(id)).listener?.open === true);
  return { id, port, token: () => readFileSync(join(tokenFile.path, 'send'), 'utf8') };
}

const call = async (port: number, token: string, host: string) => {
  const headers = [
    ['X-Node-Token', token],
    ['X-Rollcall-Host', host],
  ] as const;
  return (await exchange({ port }, { method: 'GET', path: '/v1/echo', headers }, fleet().recorder)).status;
};

it('rejects no caller that follows its token file, in any phase', async () => {
  const hosts = [await startHost('agent-1', false), await startHost('agent-2', true)];
  const file = fleet().write('shared', `${TOKEN}\n`);
  expect((await fleet().rollcall('secret', 'import', 'api', '--file', file, '--used-by', 'all')).code).toBe(0);
  for (const { id, token } of hosts) {
    await fleet().waitUntil(`${id} has its token file`, () => {
      try {
        return token() === TOKEN;
      } catch {
        return false;
      }
    });
  }

  const answers = new Map<number, number>();
  const tokens = new Set<string>();
  let isStopped = false;
  // Each program calls every listener with the token from its host's file.
  const callers = hosts.map(async ({ id, token }) => {
    while (!isStopped) {
      for (const { port } of hosts) {
        const text = token();
        tokens.add(text);
        const status = await call(port, text, id);
        answers.set(status, (answers.get(status) ?? 0) + 1);
      }
    }
  });
  try {
    await acceptNoService(fleet(), 'api');
    const started = await fleet().rollcall('rotation', 'start', 'api', '--auto=all', '--batch', '2');
    expect([started.code, started.stderr]).toEqual([0, expect.any(String)]);
    const status = () => fleet().ask<RotationStatus>('GET', '/v1/rotations/api');
    // An outbound-only host is known only from its reports, so an operator must advance.
    await fleet().waitUntil('observe has no blockers', async () => {
      const { rotation, blockers } = await status();
      return rotation.phase === 'observe' && blockers.length === 0;
    });
    expect((await fleet().rollcall('rotation', 'advance', 'api')).code).toBe(0);
    await fleet().waitUntil('the rotation is done', async () => (await status()).rotation.phase === 'done');
  } finally {
    isStopped = true;
    await Promise.all(callers);
  }

  expect([...answers.keys()]).toEqual([200]);
  expect(tokens.size).toBe(2);
  const [next] = [...tokens].filter((token) => token !== TOKEN);
  // Control: every listener now rejects the old token.
  for (const { port, id } of hosts) {
    expect(await call(port, TOKEN, id)).toBe(401);
    expect(await call(port, next ?? '', id)).toBe(200);
  }
});
