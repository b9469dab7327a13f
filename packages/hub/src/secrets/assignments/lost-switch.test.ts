/** A restore has moved a rotation back to accept, but one host has already switched. */
import { copyFileSync, rmSync } from 'node:fs';
import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { deriveHostKey, tokenFileDigest } from '@rollcall/core/keys';
import { describe, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { acceptRestore } from '../../operations/restore/accept-restore.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';

let hub: TestHub;
let host: TestHost;

const advance = () => advanceRotation(hub, 'fleet', undefined, operator);
const blockers = async () => (await showRotation(hub, 'fleet')).blockers.map(({ who, code }) => `${who} ${code}`);

/** Reports a listener, a service and a token file, all at the revision that the host has. */
async function report({ token = host.tokenText('fleet'), hasOld = true } = {}): Promise<void> {
  const { revision = 0, send = 0 } = host.tokens.get('fleet') ?? {};
  const key = deriveHostKey(hub.secrets.read('master', 1).value.reveal(), 'heartbeat', host.id, 1);
  const entry = (version: number, text: string) => ({
    version,
    digest: encodeHex(tokenFileDigest(key, 'fleet', utf8(text))),
  });
  const other = send === 1 ? 2 : 1;
  const also = hasOld ? { alsoAccepts: entry(other, host.tokenText('fleet', other)) } : {};
  const at = new Date(hub.clock.now()).toISOString();
  const probe = { secret: 'fleet', revision, accepts: [1, 2], refuses: [], randomRefused: true, at };
  await host.heartbeat(hub, {
    body: {
      listener: { address: '127.0.0.1:1', open: true },
      probes: [probe],
      services: [{ name: 'api', secret: 'fleet', probe, usage: null }],
      tokenFiles: [{ name: 'api', secret: 'fleet', revision, state: 'reloaded', ...entry(send, token), ...also }],
    },
  });
  await observeRotations(hub, new AbortController().signal);
  while (await stepRotations(hub));
}

async function loseSwitch(address: string | undefined): Promise<void> {
  const ask = async (_target: unknown, token: string) =>
    [1, 2].some((version) => host.tokenText('fleet', version) === token) ? 'accepted' : 'refused';
  hub = await createTestHub({ ask: { replica: (token) => probeHub(hub, token), host: ask } });
  host = await joinNew(hub, 'web-1', address);
  await importToken(hub);
  await host.heartbeat(hub);
  await rotateSecret(hub, { secret: 'fleet' });
  hub.tamper(`vacuum into '${hub.file}.backup'`);
  await host.heartbeat(hub);
  await report();
  await advance();
  await report();
  await report();
  expect(host.tokens.get('fleet')?.send).toBe(2);
  await hub.close();
  for (const journal of ['-wal', '-shm']) rmSync(`${hub.file}${journal}`, { force: true });
  copyFileSync(`${hub.file}.backup`, hub.file);
  hub = await hub.restart();
  await acceptRestore(hub, operator);
}

describe.each([
  ['itself', undefined],
  ['the hub', 'web-1.example:7443'],
])('a host that is probed by %s', (_by, address) => {
  it('lets the rotation continue, and keeps sending the new version', async () => {
    await loseSwitch(address);
    await report();
    expect(await blockers()).toEqual([]);
    await advance();
    for (let round = 0; round < 3; round += 1) {
      await report();
      expect(host.tokens.get('fleet')?.send).toBe(2);
    }
    await advance();
    expect((await showRotation(hub, 'fleet')).rotation.phase).toBe('observe');
  });

  it.each([
    ['no longer accepts the old version', { hasOld: false }],
    ['has another value for the new version', { token: 'a-token-that-the-hub-does-not-know' }],
  ])('blocks the rotation if it %s', async (_what, changes) => {
    await loseSwitch(address);
    await report(changes);
    expect(await blockers()).toContainEqual(expect.stringMatching(/^web-1 /));
    await report();
    expect(await blockers()).toEqual([]);
  });
});
