import { expect, it } from 'vitest';
import { addUnknownServices, buildMap, MOST_NODES_PER_COLUMN, NODES_PER_COLUMN } from './build-map.ts';
import { Census } from './census.ts';
import type { MapItem, MapNode } from './model.ts';

function many(count: number, changes: (at: number) => Partial<MapItem> = () => ({})): MapItem[] {
  return Array.from({ length: count }, (_, at) => ({
    kind: 'service',
    name: 'api',
    place: `web-${at}`,
    verifier: `web-${at}/api`,
    versions: [1],
    state: 'ordinary',
    ...changes(at),
  }));
}

function mapOf(...lists: MapItem[][]): MapNode[] {
  const census = new Census();
  for (const item of lists.flat()) census.add(item);
  addUnknownServices(census);
  return buildMap(census);
}

const placesOf = (items: MapItem[]): string[] => mapOf(items).map(({ place }) => place);

it('always merges the hosts of a pool, and merges other hosts if there are at least three', () => {
  expect(placesOf(many(2))).toEqual(['web-0', 'web-1']);
  expect(placesOf(many(3))).toEqual(['3 hosts']);
  expect(placesOf(many(4, (at) => ({ group: `pool ${at % 2}` })))).toEqual(['2 hosts · pool 0', '2 hosts · pool 1']);
});

it('keeps the same node while its members switch versions', () => {
  const [before] = mapOf(many(10));
  expect(mapOf(many(10, (at) => ({ versions: [at < 3 ? 2 : 1] })))).toEqual([
    {
      ...before,
      shares: [
        { versions: [1], count: 7 },
        { versions: [2], count: 3 },
      ],
    },
  ]);
});

it('gives the only failing service its own node, and links its callers to it', () => {
  const services = many(10_000, (at) =>
    at === 7_777 ? { state: 'bad', note: 'Fails' } : at < 50 ? { state: 'unseen', note: 'Offline' } : {},
  );
  const [caller, ...nodes] = mapOf(
    services,
    many(1, () => ({ kind: 'caller', calls: ['web-7777/api', 'gone/api'] })),
  );
  expect(nodes.map(({ place }) => place)).toEqual(['9,949 hosts', '50 hosts', 'web-7777']);
  expect(caller?.calls).toEqual([nodes[2]?.id]);
});

it('gives two equal items on one host different ids', () => {
  expect(new Set(mapOf(many(2, () => ({ place: 'web-1' }))).map(({ id }) => id)).size).toBe(2);
});

it('summarizes the nodes that do not fit, and keeps the node with a problem', () => {
  const nodes = mapOf(many(500, (at) => ({ name: `api-${at}`, ...(at === 99 && { state: 'warn', note: 'Old' }) })));
  expect(nodes).toHaveLength(NODES_PER_COLUMN);
  expect(nodes.slice(-2)).toMatchObject([{ name: 'api-99' }, { name: '489 more', state: 'ordinary' }]);
});

it('counts the problems that do not fit, and keeps the rarest problem visible', () => {
  const nodes = mapOf(
    many(301, (at) => ({ name: at === 300 ? 'rare' : `api-${at % 100}`, state: 'warn', note: 'Old' })),
  );
  expect(nodes).toHaveLength(MOST_NODES_PER_COLUMN);
  expect(nodes.slice(-2)).toMatchObject([{ name: 'rare' }, { name: '216 more', state: 'warn', note: '216 to check' }]);
});

it('draws unknown callers at each service that may hide some', () => {
  const [callers, , blind] = mapOf(many(2, (at) => ({ hidesCallers: at === 1 })));
  expect(callers).toMatchObject({ name: 'Unknown callers', state: 'unseen', calls: [blind?.id] });
  expect(mapOf([]).map(({ name }) => name)).toEqual(['Unknown callers', 'Unknown services']);
});
