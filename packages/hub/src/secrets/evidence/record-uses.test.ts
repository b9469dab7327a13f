/** Every accepted request with an old token is counted, even if it fails later. Otherwise the old token would seem unused. */
import { quietSinceMs } from '@rollcall/core/rotation';
import { beforeEach, expect, it, vi } from 'vitest';
import { createHostKey, heartbeatBody, joinNew, requestWith, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { receiveHeartbeat } from '../../operations/heartbeat/heartbeat.ts';
import { approvePin } from '../../operations/pin-keys/decide-pin.ts';
import { importToken, OLD_TOKEN, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { authenticateAndNote } from './record-uses.ts';

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
  await importToken(hub, ['caller:cron']);
  await rotateSecret(hub, { secret: 'fleet' });
  expect(quietForMs()).toBe(0);
  await hub.wall.advance(HOUR_MS);
});

const quietForMs = () => hub.clock.now() - quietSinceMs(hub.evidence.watch('fleet', 1));
const heartbeat = (body: Parameters<TestHost['heartbeat']>[1] = {}) =>
  codeOf(host.heartbeat(hub, { tokens: [OLD_TOKEN], ...body }));

it('the control: a host that sends no shared token, or the new version, is not counted', async () => {
  const NEW = Buffer.from(hub.secrets.read('fleet', 2).value.reveal()).toString();
  expect([await heartbeat({ tokens: [] }), await heartbeat({ tokens: [NEW] }), quietForMs()]).toEqual([
    'done',
    'done',
    HOUR_MS,
  ]);
  expect([await heartbeat(), quietForMs()]).toEqual(['done', 0]);
});

it('counts each use of the old token, even if a program repeats the same heartbeat', async () => {
  for (let round = 0; round < 3; round += 1) {
    await hub.wall.advance(HOUR_MS);
    expect([await heartbeat({ body: { seq: 1 } }), quietForMs()]).toEqual(['done', 0]);
  }
});

it('counts a use of the old token by a host that authenticates with its previous incarnation', async () => {
  const former = host.bearer();
  const key = createHostKey();
  await host.heartbeat(hub, { key, tokens: [] });
  await approvePin(hub, 'agent-7', key.public.fingerprint, operator);
  await hub.wall.advance(HOUR_MS);
  expect([await heartbeat({ bearer: former, lost: true }), quietForMs()]).toEqual(['done', 0]);
});

it('a request whose body names another host is counted', async () => {
  expect([await heartbeat({ body: { host: 'agent-8' } }), quietForMs()]).toEqual(['host_mismatch', 0]);
  await hub.wall.advance(HOUR_MS);
  const request = requestWith(['X-Node-Token', OLD_TOKEN, 'X-Rollcall-Host', 'agent-7']);
  const body = { ...heartbeatBody(hub), host: 'agent-8' };
  expect(await codeOf(receiveHeartbeat(hub, request, async () => body))).toBe('host_mismatch');
  expect(quietForMs()).toBe(0);
});

it('records no token that a caller puts into its User-Agent or declares as its host', async () => {
  const note = vi.spyOn(hub.callers, 'note');
  const padding = 'x'.repeat(116);
  const send = (host: string, userAgent: string) =>
    authenticateAndNote(hub, requestWith(['X-Node-Token', OLD_TOKEN, 'X-Rollcall-Host', host], '::1', userAgent), '/');
  await send(OLD_TOKEN, padding + OLD_TOKEN);
  await send('agent-7', `cron/1 ${host.bearer()}`);
  expect(note.mock.calls.map(([, { host, userAgent }]) => [host, userAgent])).toEqual([
    [null, `${padding}[redacted]`],
    ['agent-7', 'cron/1 [redacted]'],
  ]);
});
