import { expect, it, vi } from 'vitest';
import type { FrontPlan } from '../../divert/messages.ts';
import { Beside, type Parts } from './beside.ts';
import { Relay } from './relay.ts';
import { WatchedPort } from './watch-ports.ts';

const SERVER = { address: '::1', port: 8_003 };

it.for([
  { step: 'serve', present: 'pass', isReported: true },
  { step: 'drain', present: 'divert', isReported: false },
  { step: 'restart', present: 'divert', isReported: false },
  { step: 'reload', present: 'divert', isReported: false },
] as const)('lets callers bypass it after a shortage of source ports, except during a restart: %j', (expected) => {
  const own = { ...SERVER, neighbors: [] };
  const ports = [new WatchedPort(own, 0, [{ ...SERVER, listener: 0 }], new Relay(Buffer.alloc(0)))];
  const setFates = vi.fn<Parts['setFates']>();
  const parts = { front: { isWorse: () => false }, run: { invocation: () => 'a' }, ports, setFates };
  const beside = new Beside({ holdTimeoutMs: 30_000 } as FrontPlan, parts as unknown as Parts, false);
  beside.follow({ step: expected.step, invocation: 'a', versions: {} });

  beside.recordShortage(SERVER);
  expect(setFates.mock.lastCall?.[0]).toMatchObject({
    IPv4: { present: 'divert' },
    IPv6: { present: expected.present },
  });
  expect(beside.findPathFault() !== undefined).toBe(expected.isReported);
});
