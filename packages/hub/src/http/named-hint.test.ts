import { RollcallError } from '@rollcall/core/errors';
import type { FastifyRequest } from 'fastify';
import { expect, it } from 'vitest';
import { namedHint, readRequestedNames } from './named-hint.ts';

const namesOf = (url: string) =>
  readRequestedNames({ routeOptions: { url }, params: { name: 'web' } } as FastifyRequest);

it('names the secret or the pool of the request in a hint', () => {
  const unknown = new RollcallError('version_unknown');
  expect(namedHint(unknown, namesOf('/v1/secrets/:name/disable'))).toContain('secret versions web`');
  expect(namedHint(unknown, namesOf('/v1/pools/:name'))).toContain('secret versions SECRET`');
  expect(namedHint(new RollcallError('pool_full'), namesOf('/v1/pools/:name'))).toContain('pool set web ');
});

it('prefers the name in the error', () => {
  const error = new RollcallError('secret_exists', { secret: 'api' });
  expect(namedHint(error, namesOf('/v1/secrets/:name'))).toContain('rotation start api`');
});
