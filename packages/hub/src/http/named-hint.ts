/** Puts the name of the secret or the pool into the hint of an error. */
import type { RollcallError } from '@rollcall/core/errors';
import type { FastifyRequest } from 'fastify';

export interface Names {
  readonly secret?: string | undefined;
  readonly pool?: string | undefined;
}

/** Returns the hint with the names in the error's details, or else with those of `requested`. */
export function namedHint({ row: { hint }, details }: RollcallError, requested: Names = {}): string {
  return hint.replaceAll(/(?<= )(?:SECRET|POOL)\b/g, (placeholder) => {
    const key = placeholder === 'SECRET' ? 'secret' : 'pool';
    const name = textOf(details[key]) ?? requested[key] ?? '';
    return /^[a-z\d][a-z\d-]*$/.test(name) ? name : placeholder;
  });
}

/** Returns the secret or the pool that a request is about. */
export function readRequestedNames({ routeOptions: { url = '' }, params, body }: FastifyRequest): Names {
  const name = textOf((params as { name?: unknown } | undefined)?.name);
  return {
    secret: url.startsWith('/v1/secrets/') ? name : textOf((body as { secret?: unknown } | null | undefined)?.secret),
    pool: url.startsWith('/v1/pools/') ? name : undefined,
  };
}

function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}
