/** An inventory travels from the agent's socket to an operator. */
import { request } from 'node:http';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { json } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { useFleet } from './harness/use-fleet.ts';

const fleet = useFleet();

function put(body: string): Promise<unknown> {
  const socketPath = join(fleet().stateOf('a'), 'agent.sock');
  return new Promise((resolve, reject) => {
    request({ socketPath, method: 'PUT', path: '/v1/inventory' }, (response) => resolve(json(response)))
      .on('error', reject)
      .end(body);
  });
}

it('the hub clamps an inventory, and gets it again after losing it', async () => {
  const at = fleet();
  const arrival = () => at.waitUntil('the hub has the inventory', async () => (await at.host('a')).inventory !== null);
  await at.joinAgent('a');
  expect(await put('{"capacity":{"slots":99},"attributes":{"zone":"b"}}')).toEqual({});
  expect(await put('{"capacity":{"slots":-1},"attributes":{}}')).toMatchObject({ code: 'inventory_invalid' });
  expect(await put('{')).toMatchObject({ code: 'malformed_json' });
  expect(await put(' '.repeat(5_000))).toMatchObject({ code: 'too_large' });
  await arrival();
  expect((await at.askRaw('PUT', '/v1/hosts/a/ceilings', { ceilings: { '!': 1 } })).status).toBe(400);
  await at.ask('PUT', '/v1/hosts/a/ceilings', { ceilings: { slots: 4 } });

  await at.hub().kill('SIGTERM');
  const database = new DatabaseSync(at.files.database);
  database.exec('delete from inventories');
  database.close();
  await at.startHub();
  await arrival();
  expect(await at.ask('GET', '/v1/hosts?fresh=true')).toMatchObject({ hosts: [{ id: 'a' }] });
  expect(await at.ask('GET', '/v1/hosts?fresh=false')).toEqual({ hosts: [] });
  const { stdout } = await at.rollcall('host', 'show', 'a');
  expect(stdout).toMatch(/capacity +slots=4\s+claimed +slots=99\s+ceilings +slots=4\s+attributes +zone=b/);
});
