/** Questions and probes to pods at loopback addresses: directly, and through an HAProxy that routes as a sidecar does. */
import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ServiceConfig } from '@rollcall/protocol';
import { AGENT_KEYS, POD_HEADERS, PodGuard, publicKeyOf, signQuestion, USES_HEADER } from '@rollcall/run/internal/pods';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Asked, askPod } from './ask-pod.ts';
import { probeAt } from './probe-service.ts';

const CURRENT = '127.0.8.1';
const OUTDATED = '127.0.8.2';
const agent = generateKeyPairSync('ed25519').privateKey;
const stranger = generateKeyPairSync('ed25519').privateKey;
const question = { proofs: [], versions: [], run: '', after: 0, mayRestart: true };
const service = { probeUrl: 'http://api.shop.svc/', header: 'X-Token' } as ServiceConfig;
const NO_USES = { until: 0, uses: [], accepts: [], holds: 0, flags: [] };

let mount: string;
let port: number;
/** The pods that have taken a question. */
let granted: string[];

beforeEach(() => {
  mount = mkdtempSync(join(tmpdir(), 'pods-'));
  granted = [];
  mountKeys(publicKeyOf(agent));
  return () => rmSync(mount, { recursive: true });
});

const mountKeys = (text: string): void => writeFileSync(join(mount, AGENT_KEYS), text);
const ask = (key = agent, address = CURRENT): Promise<Asked> => askPod({ ...service, address, port }, key, question);
const probe = (address: string) => probeAt(service, 'probe', 'new', { name: address, address, port, isReady: true });

async function reservePort(): Promise<number> {
  const reserved = createServer().listen(0, '127.0.0.1');
  await once(reserved, 'listening');
  onTestFinished(() => void reserved.close());
  return (reserved.address() as AddressInfo).port;
}

async function startPods(isWrapped = true): Promise<void> {
  port = await reservePort();
  for (const address of [CURRENT, OUTDATED]) {
    const guard = isWrapped ? new PodGuard(mount) : undefined;
    const server = createServer(({ headers }, response) => {
      if (guard?.rejectMisdirected(response)) return;
      if (guard === undefined || !(USES_HEADER in headers)) response.writeHead(address === CURRENT ? 200 : 401).end();
      else
        guard.answer(response, () => {
          granted.push(address);
          return { ...NO_USES, run: address };
        });
    });
    await once(server.listen(port, address), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
  }
}

async function statusOf(headers: Record<string, string> = {}, address = CURRENT): Promise<number> {
  const all = { [USES_HEADER]: JSON.stringify(question), ...headers };
  const response = await fetch(`http://${address}:${port}`, { headers: all });
  if (response.ok) expect(response.headers.has('content-length'), 'an agent of 0.4 needs the length').toBe(true);
  return response.status;
}

describe('a pod', () => {
  beforeEach(() => startPods());

  it('answers an agent only once its key is mounted', async () => {
    expect(await ask(stranger)).toMatchObject({ reply: 'refused', lacksKey: true });
    expect([await statusOf(), granted]).toEqual([401, []]);
    mountKeys(`${publicKeyOf(agent)} ${publicKeyOf(stranger)}`);
    for (const key of [agent, stranger]) expect(await ask(key)).toMatchObject({ reply: NO_USES, lacksKey: false });
  });

  it('takes a signature once, for itself, and for that question', async () => {
    const { nonce } = await ask();
    const signed = (address: string, asked = question): Record<string, string> => ({
      [POD_HEADERS.address]: CURRENT,
      [POD_HEADERS.signature]: signQuestion(agent, { address, nonce, question: JSON.stringify(asked) }),
    });
    expect(await statusOf(signed(CURRENT, { ...question, mayRestart: false }))).toBe(401);
    expect([await statusOf(signed(OUTDATED)), await statusOf(signed(CURRENT), OUTDATED)]).toEqual([401, 421]);
    expect([await statusOf(signed(CURRENT)), await statusOf(signed(CURRENT))]).toEqual([200, 401]);
  });

  it('keeps a key that a manifest has removed, and says that it is missing', async () => {
    rmSync(join(mount, AGENT_KEYS));
    expect([await statusOf(), await ask()]).toMatchObject([401, { reply: NO_USES, lacksKey: true }]);
  });

  it('answers an agent of 0.4 if the keys are empty, but not if they are damaged', async () => {
    mountKeys('damaged');
    expect(await statusOf()).toBe(401);
    mountKeys('');
    expect([await statusOf(), await statusOf({ 'x-forwarded-for': '192.0.2.1' })]).toEqual([200, 401]);
  });
});

describe('behind a sidecar', () => {
  /** It balances the Service's name over `balanced`. Other names pass to their address, unless mTLS is strict. */
  async function startSidecar(mode: 'strict' | 'permissive', balanced: readonly string[]): Promise<void> {
    const podPort = port;
    port = await reservePort();
    const config = `
      defaults
        mode http
      frontend outbound
        bind ${CURRENT}:15001,${CURRENT}:${port},${OUTDATED}:${port}
        use_backend api if { hdr(host) api.shop.svc }
        default_backend passthrough
      backend api
        balance roundrobin
        ${balanced.map((address) => `server ${address} ${address}:${podPort}`).join('\n')}
      backend passthrough
        ${mode === 'strict' ? '' : `server original 0.0.0.0:${podPort}`}\n`;
    writeFileSync(join(mount, 'haproxy.cfg'), config);
    const env = { PATH: `${process.env['PATH']}:/usr/sbin` };
    const haproxy = spawn('haproxy', ['-db', '-n', '50', '-f', 'haproxy.cfg'], { cwd: mount, env, stdio: 'ignore' });
    onTestFinished(async () => void (haproxy.kill() && (await once(haproxy, 'close'))));
    await vi.waitFor(() => once(connect(port, OUTDATED).end().resume(), 'connect'), { timeout: 20_000 });
  }

  it.each([
    ['wrapped', 'strict', [CURRENT, OUTDATED]],
    ['wrapped', 'permissive', [CURRENT]],
    ['unwrapped', 'permissive', [CURRENT]],
  ] as const)('each %s pod answers for itself in a %s mesh', async (kind, mode, balanced) => {
    await startPods(kind === 'wrapped');
    await startSidecar(mode, balanced);
    expect([await probe(OUTDATED), await probe(CURRENT)]).toMatchObject([
      { outcome: 'rejected' },
      { outcome: 'accepted' },
    ]);
    const { reply } = await ask(agent, OUTDATED);
    expect([reply, granted]).toMatchObject(kind === 'wrapped' ? [{ run: OUTDATED }, [OUTDATED]] : ['unwrapped', []]);
  });

  it.each([true, false])('the answer of another pod proves nothing; wrapped: %s', async (isWrapped) => {
    await startPods(isWrapped);
    await startSidecar('strict', [CURRENT]);
    expect(await probe(OUTDATED)).toMatchObject({ outcome: 'unknown', problem: 'pod_not_reached' });
    await expect(ask(agent, OUTDATED)).rejects.toBeInstanceOf(Error);
    expect(granted).toEqual([]);
  });
});
