import { utf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import { FakeClock } from '@rollcall/core/testing';
import { expect, it } from 'vitest';
import type { AgentState } from '../state/agent-state.ts';
import { createHostVerifier, PENDING_VERIFICATIONS, VERIFIED_HOSTS } from './verify-host.ts';

const state = {
  hubIndex: 0,
  durable: { hubs: ['https://hub.example:7443'], trustDomain: 'fleet.example', roots: [], knownSpki: [] },
} as unknown as AgentState;

/** A hub that knows `web-7` until it is suspended. */
function verifying() {
  const clock = new FakeClock();
  const hub = { asked: 0, status: 200, isFlooded: false };
  const request = async () => {
    hub.asked += 1;
    return { status: hub.status, headers: {}, body: utf8('{"authMethod":"host-token","host":"web-7"}') };
  };
  const unknown = { request: () => (hub.isFlooded ? new Promise<never>(() => {}) : request()) };
  return {
    clock,
    hub,
    verify: createHostVerifier({ clock, transports: { known: { request }, unknown } }, () => state),
  };
}

it('caches acceptances briefly', async () => {
  const { clock, hub, verify } = verifying();
  expect(await Promise.all([verify('web-7', 'Bearer a'), verify('web-7', 'Bearer a')])).toEqual([true, true]);
  hub.status = 401;
  expect([await verify('web-7', 'Bearer a'), hub.asked]).toEqual([true, 1]);
  expect(await verify('web-7', 'Bearer b')).toBe(false);
  await clock.advance(limits.verifiedHostMs);
  expect(await verify('web-7', 'Bearer a')).toBe(false);
});

it('caches no refusal, and refuses another host’s credential', async () => {
  const { hub, verify } = verifying();
  hub.status = 401;
  expect(await verify('web-7', 'Bearer a')).toBe(false);
  hub.status = 200;
  expect(await verify('web-7', 'Bearer a')).toBe(true);
  expect(await verify('web-8', 'Bearer a')).toBe(false);
});

it('rejects when the hub is unavailable', async () => {
  const { hub, verify } = verifying();
  hub.status = 503;
  await expect(verify('web-7', 'Bearer a')).rejects.toMatchObject({ code: 'unavailable' });
});

it('verifies a known credential during a flood of unknown ones, until the hub refuses it', async () => {
  const { clock, hub, verify } = verifying();
  expect(await verify('web-7', 'Bearer a')).toBe(true);
  hub.isFlooded = true;
  for (let count = 0; count < PENDING_VERIFICATIONS; count++) void verify('web-7', `Bearer junk ${count}`);
  await expect(verify('web-7', 'Bearer b')).rejects.toMatchObject({ code: 'unavailable' });
  await clock.advance(limits.verifiedHostMs);
  expect([await verify('web-7', 'Bearer a'), hub.asked]).toEqual([true, 2]);
  await clock.advance(limits.verifiedHostMs);
  hub.status = 401;
  expect(await verify('web-7', 'Bearer a')).toBe(false);
  await expect(verify('web-7', 'Bearer a')).rejects.toMatchObject({ code: 'unavailable' });
});

it('forgets only the oldest credential when the cache is full', async () => {
  const { hub, verify } = verifying();
  for (let count = 0; count <= VERIFIED_HOSTS; count++) await verify('web-7', `Bearer ${count}`);
  hub.status = 401;
  expect([await verify('web-7', 'Bearer 1'), await verify('web-7', 'Bearer 0')]).toEqual([true, false]);
});
