import { expect, it } from 'vitest';
import { tokenFileNameOf } from './places.ts';
import { describeProgress, type HoldingItem, NOTES_PER_STORE } from './progress.ts';

function describe(holding?: readonly HoldingItem[]): string[] {
  const rotation = { id: 'r1', secret: 'api', phase: 'observe', from: 1, to: 2 } as const;
  const store = { uri: 'kubernetes://shop/api', writers: ['k8s', 'pool:kubernetes'] };
  return describeProgress({ rotation, holding }, store, { nowMs: 0, heartbeatMs: 1 }).map((note) =>
    JSON.stringify(note),
  );
}

it('describes the problems in the Secret’s namespace, and none outside it', () => {
  const itemsIn = (namespace: string): HoldingItem[] => [
    { who: 'k8s', code: 'copy_found', place: `kubernetes://${namespace}/cronjobs/report#spec` },
    { who: 'k8s/shop-api', code: 'caller_not_switched', address: `${namespace}/cronjob/report` },
    { who: `pool:kubernetes/${namespace}-api`, code: 'probe_missing' },
  ];
  const notes = describe([...itemsIn('shop'), ...itemsIn('shopping')]);
  const parts = [
    'phase observe',
    'shop/cronjobs/report',
    'shop/cronjob/report',
    'rollcall/probe=',
    'rotation status api',
  ];
  expect(notes).toEqual(parts.map((part) => expect.stringContaining(part)));
  expect(notes.join()).not.toContain('shopping');
});

it('asks for an operator only if one is needed, and limits the number of notes', () => {
  expect(describe()).toHaveLength(1);
  expect(describe([])[1]).toContain('rotation advance api');
  const many = Array.from({ length: 50 }, (_, n) => ({
    who: 'k8s',
    code: 'caller_not_switched',
    address: n ? `shop/pod/${n}` : '::1',
  }));
  expect(describe(many)).toHaveLength(NOTES_PER_STORE);
});

it('gives each Secret its own valid name', () => {
  const imitation = tokenFileNameOf('kubernetes://a-b/c').replace('-', '/');
  const places = ['a/b-c', 'a-b/c', 'a/b.c', imitation, `a/${'b'.repeat(252)}`, `a/${'b'.repeat(253)}`];
  const names = places.map((place) => tokenFileNameOf(`kubernetes://${place}`));
  expect([...new Set(names)]).toEqual(places.map(() => expect.stringMatching(/^[a-z0-9-]{1,64}$/)));
});
