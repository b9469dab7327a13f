import { expect, it } from 'vitest';
import { addRefusal, findNewRefusals, type IssuerRefusal, parseRefusals } from './refusals.ts';

const job: IssuerRefusal = {
  version: 1,
  address: '10.0.0.7',
  userAgent: '',
  isVersionValid: false,
  count: 2,
  serial: 1,
};

it('counts each refusal once, although reports are repeated and lost', () => {
  const first = addRefusal([], job);
  const third = addRefusal(addRefusal(first, { ...job, serial: 2 }), { ...job, count: 1, serial: 3 });
  expect(findNewRefusals(undefined, first)).toEqual([job]);
  expect(findNewRefusals(first, first)).toEqual([]);
  expect(findNewRefusals(first, third)).toMatchObject([{ count: 3 }]);
  expect(findNewRefusals(third, [{ ...job, serial: 4 }])).toMatchObject([{ count: 2 }]);
});

it('keeps the newest callers of a flood, and no more than the hub reads', () => {
  const flood = Array.from({ length: 50 }, (_, serial) => ({
    ...job,
    address: `10.0.1.${serial}`,
    serial: serial + 1,
  }));
  const kept = flood.reduce<IssuerRefusal[]>(addRefusal, []);
  expect(parseRefusals(kept.map((one) => ({ ...one })))).toEqual(flood.slice(-10).reverse());
  expect(() => parseRefusals(flood)).toThrow();
});
