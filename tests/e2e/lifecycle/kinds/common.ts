/** Steps that several drivers share. */
import { randomBytes } from 'node:crypto';
import type { HubStatusAnswer, SecretRow } from '@rollcall/protocol';
import { expect } from 'vitest';
import { askStatus } from '../../harness/ask-status.ts';
import type { World } from '../world.ts';

export const newKey = (): string => `key-${randomBytes(16).toString('hex')}`;

export async function isAccepted(
  port: number | undefined,
  path: string,
  headers: Record<string, string>,
): Promise<boolean> {
  const status = await askStatus({ port, path, headers });
  expect([200, 401]).toContain(status);
  return status === 200;
}

/** The hub must first admit that the hosts have something newer. */
export async function adopt({ fleet, hosts }: World, secret: string): Promise<void> {
  const path = `/v1/secrets/${secret}`;
  const pace = { everyMs: 1_500, withinMs: 100_000 };
  const areAhead = async () => (await fleet.ask<SecretRow>('GET', path)).ahead?.length === hosts.length;
  await fleet.waitUntil(`all hosts are ahead with ${secret}`, areAhead, pace);
  const { checks } = await fleet.ask<HubStatusAnswer>('GET', '/v1/status');
  expect(checks).toContainEqual(expect.objectContaining({ name: 'hosts_ahead', ok: false }));
  await fleet.waitUntil(`${secret} is adopted`, () => fleet.ask('POST', `${path}/adopt-from-hosts`, {}), {
    ...pace,
    // A host returns its tokens one heartbeat after it is listed as ahead. First none has done so, and then too few.
    refusals: ['no_host_ahead', 'tokens_unconfirmed'],
  });
}
