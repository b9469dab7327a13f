import { isOpenToSessions, type Route, routes as table } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { type Name, routes, urlOf } from './routes.ts';

it.each(Object.keys(routes) as Name[])('%s has the method, path and role of the protocol', (name) => {
  const { method, path, auth } = table[name];
  expect(routes[name]).toEqual([method, path, auth]);
});

it('escapes parameters, and leaves out empty filters', () => {
  expect(urlOf('showHost', { params: { host: 'a/evict?b' } })).toBe('/v1/hosts/a%2Fevict%3Fb');
  expect(urlOf('fleet', { query: { search: 'a&b', offset: '' } })).toBe('/v1/fleet?search=a%26b');
});

it('a session may make exactly the changes that the page offers', () => {
  const changes = Object.entries<Route>(table).filter(
    ([, { listener, method }]) => listener === 'operator' && method !== 'GET',
  );
  expect(changes.filter(([, route]) => isOpenToSessions(route))).toEqual(changes.filter(([name]) => name in routes));
});
