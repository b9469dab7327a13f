import { expect, it } from 'vitest';
import { bytesOf, isSource, nextSlot, SLOTS, slotsOf, sourceOf } from './slots.ts';

it.for([
  ['192.0.2.1', '00000000000000000000ffffc0000201'],
  ['::ffff:192.0.2.1', '00000000000000000000ffffc0000201'],
  ['::', '00000000000000000000000000000000'],
  ['2001:db8::', '20010db8000000000000000000000000'],
  ['fe80::a:1%eth0', 'fe8000000000000000000000000a0001'],
  ['1:2:3:4:5:6:7:8', '00010002000300040005000600070008'],
] as const)('gives %s its 16 bytes', ([address, hex]) => {
  expect(bytesOf(address).toString('hex')).toBe(hex);
});

it('uses every slot of a family before it reuses one, and gives each slot its own source', () => {
  const sources = [true, false].flatMap((isIPv6) => {
    const range = slotsOf(isIPv6);
    const slots = [nextSlot(undefined, range)];
    for (let next = nextSlot(slots[0], range); next !== slots[0]; next = nextSlot(next, range)) slots.push(next);
    expect(slots.every((slot) => (sourceOf(slot).address === '::1') === isIPv6)).toBe(true);
    return slots.map(sourceOf);
  });
  expect(new Set(sources.map(({ address, port }) => `${address} ${port}`)).size).toBe(SLOTS);
  expect(sources.every((one) => isSource(one) && one.port <= 65_535)).toBe(true);
  expect(isSource({ address: '::1', port: 50_000 })).toBe(false);
});
