/** A report that the hub rejects must not cost the host its deliveries. */
import { decodeUtf8, utf8 } from '@rollcall/core/bytes';
import type { HeartbeatBody } from '@rollcall/protocol';
import { expect, it, vi } from 'vitest';
import { FakeHub } from '../hub/fake-hub.fixture.ts';
import { makeAuthority } from '../hub/tls-hub.fixture.ts';
import { plainReport } from '../reports/reports.ts';
import type { HeartbeatReports } from '../state/agent-state.ts';
import { awaitingHeartbeat } from './driven.fixture.ts';
import { runMachine } from './virtual-machine.fixture.ts';

const usage = { secret: 'api', counter: 'A'.repeat(22), uses: [{ version: 1, count: -1 }], samples: [] };
const listener = { address: '127.0.0.1:7444', open: true };
const service = { name: 'api', secret: 'api', probe: null };
const full: HeartbeatReports = {
  listener,
  tokens: [usage],
  services: [{ ...service, usage }],
  inventory: 'abc',
  upgrade: { rollout: 'a', problem: 'b' },
};

/** The hub answers with `status` while a heartbeat has usage, at most `rejections` times. */
async function run(status: number, rejections = Number.POSITIVE_INFINITY) {
  const hub = new FakeHub(makeAuthority().certificateDer);
  const handle = hub.handle.bind(hub);
  const accepted: HeartbeatBody[] = [];
  let rejected = 0;
  const taken = vi.fn();
  hub.handle = (request) => {
    if (request.path !== '/v1/heartbeat') return handle(request);
    const body = JSON.parse(decodeUtf8(request.body) as string) as HeartbeatBody;
    if (body.tokens !== undefined && rejected < rejections) {
      rejected += 1;
      return { status, headers: {}, body: utf8('') };
    }
    accepted.push(body);
    return handle(request);
  };
  const reports = { ...plainReport(() => full), taken };
  await runMachine({ disk: new Map(), hub, given: { joining: hub.token }, untilMs: 60_000, seed: 'rejected', reports });
  return { accepted, confirmed: taken.mock.calls.length };
}

it.each([400, 413])('after %i, a heartbeat names the verifiers, and leaves their usage unknown', async (status) => {
  const { accepted, confirmed } = await run(status);
  expect(accepted.length).toBeGreaterThan(1);
  for (const body of accepted) {
    expect(body).toMatchObject({ listener, services: [{ ...service, usage: null }] });
    for (const part of ['tokens', 'inventory', 'upgrade']) expect(body).not.toHaveProperty(part);
  }
  // The callers were not sent, so they stay queued.
  expect(confirmed).toBe(0);
});

it('the agent sends full reports again as soon as the hub accepts them', async () => {
  const { accepted, confirmed } = await run(400, 1);
  expect(accepted.at(-1)).toMatchObject(full);
  expect(confirmed).toBe(accepted.length - 1);
});

it('other failures do not shorten a heartbeat', async () => {
  expect((await run(503)).accepted).toEqual([]);
});

it.each([
  ['/services/0/usage/samples/1/count', 'status 400 at /services/0/usage/samples/1/count'],
  ['/a\nforged line', 'status 400'],
  [7, 'status 400'],
])('the agent logs the path of the rejected field: %j', (at, cause) => {
  const { logs } = awaitingHeartbeat().answer({ code: 'malformed_request', details: { at } }, 400);
  expect(logs).toMatchObject([{ fields: { code: 'malformed_request', cause } }]);
});
