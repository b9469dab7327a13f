import { expect, it, vi } from 'vitest';
import { SourcePorts } from './source-ports.ts';

/** Like Linux without TCP timestamps, refuses a port for a minute after its last connection. */
function kernelWithoutTimestamps() {
  const usedAtMs = new Map<number, number>();
  return (nowMs: number) => (slot: number) => {
    if (nowMs < (usedAtMs.get(slot) ?? -60_000) + 60_000) return 'EADDRNOTAVAIL';
    usedAtMs.set(slot, nowMs);
    return 3;
  };
}

it.for([
  { isIPv6: true, regular: 3_840, spare: 256 },
  { isIPv6: false, regular: 26_880, spare: 1_792 },
])('reports a shortage while callers still get a spare port: %j', ({ isIPv6, regular, spare }) => {
  const ports = new SourcePorts(isIPv6);
  const connectAt = kernelWithoutTimestamps();
  const onShortage = vi.fn();
  const countServed = (calls: number) =>
    Array.from({ length: calls }).filter(() => {
      const begun = ports.beginCall(connectAt(0), 0, onShortage);
      if (typeof begun !== 'string') ports.free(begun.slot);
      return typeof begun !== 'string';
    }).length;

  expect(countServed(regular)).toBe(regular);
  expect(onShortage).not.toHaveBeenCalled();
  expect(ports.beginTest(connectAt(0), 0)).toBe('EADDRNOTAVAIL');
  expect(countServed(spare + 5)).toBe(spare);
  expect(onShortage).toHaveBeenCalledTimes(spare + 5);
  expect(ports.beginTest(connectAt(60_000), 60_000)).toHaveProperty('slot');
});

it.for([{}, { foreign: 176 }])(
  'opens a connection from every port that no other program uses, and reports no shortage: %j',
  ({ foreign }) => {
    const ports = new SourcePorts(true);
    const connect = (slot: number) => (slot === foreign ? 'EADDRINUSE' : 3);
    const call = (nowMs: number) => ports.beginCall(connect, nowMs, () => expect.unreachable());
    const count = foreign === undefined ? 4_096 : 4_095;
    const slots = Array.from({ length: count }, (_, at) => call(at * 1_000)).map(
      (one) => (one as { slot: number }).slot,
    );
    expect(new Set(slots.filter(Number.isInteger)).size).toBe(count);
    expect(call(5_000_000)).toBe('EADDRINUSE');
    ports.free(4_000);
    expect(ports.beginTest(connect, 5_000_000)).toEqual({ fd: 3, slot: 4_000 });
  },
);

it('returns any other error without trying another port', () => {
  const connect = vi.fn(() => 'ENETUNREACH');
  expect(new SourcePorts(true).beginCall(connect, 0, () => expect.unreachable())).toBe('ENETUNREACH');
  expect(connect).toHaveBeenCalledOnce();
});
