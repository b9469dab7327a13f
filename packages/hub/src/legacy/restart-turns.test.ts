/** Rolling restarts under agents that report no programs. */
import { limits } from '@rollcall/core/limits';
import { beforeEach, expect, it } from 'vitest';
import { joinNew, type TestHost } from '../host.fixture.ts';
import { createTestHub, operator, type TestHub } from '../hub.fixture.ts';
import { suspendHost } from '../operations/manage-hosts/suspend-host.ts';
import { changeParticipants } from '../operations/manage-secrets/create-secret.ts';
import { importToken } from '../operations/rotate/rotation.fixture.ts';

let hub: TestHub;
let one: TestHost;
let two: TestHost;

const passed = {
  secret: 'fleet',
  revision: 1,
  accepts: [1],
  refuses: [],
  randomRefused: true,
  at: '2026-01-01T00:00:00Z',
};
const file = (state: string, problem?: string) => ({
  name: 'api',
  secret: 'fleet',
  version: 1,
  digest: null,
  revision: 1,
  state,
  problem,
});
const waiting = { tokenFiles: [file('unreloaded', 'token_file_restart_waiting')] };
const failed = { tokenFiles: [file('unreloaded', 'token_file_reload_failed')] };
const restarted = (probe: object | null) => ({
  tokenFiles: [file('reloaded')],
  services: [{ name: 'api', secret: 'fleet', probe, usage: null }],
});

const take = async (host: TestHost, body: object) => (await host.heartbeat(hub, { body })).restart ?? [];
const turns = async () => (await hub.db.selectFrom('restart_turns').select('host').execute()).map(({ host }) => host);

async function wait(): Promise<void> {
  await hub.wall.advance(limits.tokenFileReloadTimeoutMaxMs);
  for (const host of [one, two]) await host.heartbeat(hub);
}

beforeEach(async () => {
  hub = await createTestHub();
  [one, two] = [await joinNew(hub, 'web-1'), await joinNew(hub, 'web-2')];
  await importToken(hub, ['web-1', 'web-2']);
  for (const host of [one, two, one, two]) await host.heartbeat(hub);
  return () => hub.close();
});

it.each([
  ['waits', waiting],
  ['fails to restart', failed],
  ['has not been probed', restarted(null)],
  ['was probed before this revision', restarted({ ...passed, revision: 0 })],
  ['refuses its token', restarted({ ...passed, accepts: [], refuses: [1] })],
  ['accepts any token', restarted({ ...passed, randomRefused: false })],
])('keeps the turn of a program while it %s', async (_what, body) => {
  await wait();
  expect([await take(one, waiting), await take(two, waiting)]).toEqual([['api'], []]);
  const isDue = body === waiting || body === failed;
  expect([await take(one, body), await take(two, waiting), await turns()]).toEqual([
    isDue ? ['api'] : [],
    [],
    ['web-1'],
  ]);
  // Control: after the probe has passed, the next host has its turn.
  expect([await take(one, restarted(passed)), await take(two, waiting), await take(one, waiting)]).toEqual([
    [],
    ['api'],
    [],
  ]);
});

it('keeps a turn that an earlier hub has stored', async () => {
  await hub.db.insertInto('restart_turns').values({ token_file: 'fleet api', host: 'web-1' }).execute();
  hub = await hub.restart();
  await hub.wall.advance(limits.tokenFileReloadTimeoutMaxMs);
  expect([await take(two, waiting), await take(one, { tokenFiles: [file('unreloaded')] })]).toEqual([[], ['api']]);
  expect([await take(one, restarted(passed)), await take(two, waiting), await turns()]).toEqual([
    [],
    ['api'],
    ['web-2'],
  ]);
});

it('ends the turn of a suspended host', async () => {
  await wait();
  expect([await take(one, waiting), await take(two, waiting)]).toEqual([['api'], []]);
  await suspendHost(hub, 'web-1', operator);
  expect(await take(two, waiting)).toEqual(['api']);
});

it('ends the turn when its host no longer has the token file', async () => {
  await wait();
  expect([await take(one, waiting), await take(two, waiting)]).toEqual([['api'], []]);
  await take(one, {});
  expect(await take(two, waiting)).toEqual(['api']);
});

it('ends the turn when the token is unassigned from its host', async () => {
  await wait();
  expect([await take(one, waiting), await take(two, waiting)]).toEqual([['api'], []]);
  await changeParticipants(hub, 'fleet', { remove: ['web-1'] }, operator);
  await take(one, waiting);
  expect([await turns(), await take(two, waiting)]).toEqual([[], ['api']]);
});

it('grants no turn for an outdated assignment, because its host could keep the turn forever', async () => {
  await wait();
  const behind = { tokenFiles: [{ ...waiting.tokenFiles[0], revision: 0 }] };
  expect([await take(one, behind), await take(one, waiting)]).toEqual([[], ['api']]);
});

it('grants no turn for a token that the host does not have', async () => {
  await wait();
  expect([await take(await joinNew(hub, 'db-1'), waiting), await take(two, waiting)]).toEqual([[], ['api']]);
});

it('waits after a start of the hub, because another host may still be restarting', async () => {
  expect(await take(one, waiting)).toEqual([]);
  await wait();
  expect(await take(one, waiting)).toEqual(['api']);
});

it('restarts one of two programs that do not answer their probes, and calls it failed if it stays silent', async () => {
  const services = [{ name: 'api', secret: 'fleet', probe: null, usage: null, problem: 'service_unreachable' }];
  const silent = { tokenFiles: [file('reloaded')], services };
  await wait();
  expect([await take(one, { ...waiting, services }), await take(two, { ...waiting, services })]).toEqual([['api'], []]);
  await take(one, { tokenFiles: [file('unreloaded')], services });
  await take(one, silent);
  expect(hub.restartTurns.listFailed()).toEqual([]);
  await hub.wall.advance(45_000);
  await take(one, silent);
  expect([hub.restartTurns.listFailed(), await take(two, waiting)]).toMatchObject([[{ host: 'web-1' }], []]);
  await take(one, restarted(passed));
  expect(await take(two, waiting)).toEqual(['api']);
});
