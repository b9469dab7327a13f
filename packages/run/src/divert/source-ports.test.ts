import { expect, it, vi } from 'vitest';
import { NO_FREE_PORT, SourcePorts } from './source-ports.ts';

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
  expect(ports.beginTest(connectAt(0), 0)).toBe(NO_FREE_PORT);
  expect(countServed(spare + 5)).toBe(spare);
  expect(onShortage).toHaveBeenCalledTimes(spare + 5);
  expect(ports.beginTest(connectAt(60_000), 60_000)).toHaveProperty('slot');
});

it('keeps a connection open from every port before it reports a shortage', () => {
  const ports = new SourcePorts(true);
  const onShortage = vi.fn();
  const call = () => ports.beginCall(() => 3, 0, onShortage);
  expect(Array.from({ length: 4_096 }, call)).toEqual(Array.from({ length: 4_096 }, (_, slot) => ({ fd: 3, slot })));
  expect(onShortage).not.toHaveBeenCalled();
  expect(call()).toBe(NO_FREE_PORT);
  expect(onShortage).toHaveBeenCalledOnce();
  ports.free(7);
  expect(call()).toEqual({ fd: 3, slot: 7 });
});

it('returns any other error without trying another port', () => {
  const connect = vi.fn(() => 'ENETUNREACH');
  expect(new SourcePorts(true).beginCall(connect, 0, () => expect.unreachable())).toBe('ENETUNREACH');
  expect(connect).toHaveBeenCalledOnce();
});
