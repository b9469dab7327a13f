/** The hub detects two machines that share a state directory by their alternating instance ids. */
import { cpSync, renameSync } from 'node:fs';
import type { AuditRecord, HostRow } from '@rollcall/protocol';
import { expect, it } from 'vitest';
import { readLog } from './harness/fleet.ts';
import { joinRawHost } from './harness/raw-host.ts';
import { useFleet } from './harness/use-fleet.ts';
import { during } from './harness/wait-until.ts';

const fleet = useFleet();
const clones = async () =>
  (await fleet().ask<{ records: AuditRecord[] }>('GET', '/v1/audit?action=host.cloned&limit=500')).records;

it('reports a copied state directory as a clone once, and keeps the registry stable', async () => {
  const alone = await fleet().joinAgent('agent-2');
  const original = await fleet().joinAgent('agent-1');
  await original.kill('SIGKILL');
  cpSync(fleet().stateOf('agent-1'), fleet().stateOf('copy'), {
    recursive: true,
    filter: (path) => !/sock$|lock-/.test(path),
  });
  const restarted = fleet().startAgent('agent-1');
  const copy = fleet().startAgent('copy');

  const [record] = await fleet().waitUntil('the clone is audited', async () => {
    const found = await clones();
    return found.length > 0 && found;
  });
  expect(record).toMatchObject({ target: 'agent-1', outcome: 'refused' });
  expect(record?.details).toEqual({
    startedFirst: '127.0.0.1',
    startedLater: '127.0.0.1',
  });
  expect(await fleet().host('agent-1')).toMatchObject({ flags: ['cloned'] });

  // Either machine may be the real one, so the hub serves both. The registry follows only one.
  const settled = steady(await fleet().host('agent-1'));
  await during(3_000, async () => expect(steady(await fleet().host('agent-1'))).toEqual(settled), 100);
  for (const agent of [restarted, copy]) {
    expect(agent.hasEnded()).toBe(false);
    expect(readLog(agent).filter((line) => line['code'] === 'unauthenticated')).toEqual([]);
  }
  expect(await clones()).toHaveLength(1);

  // Control: restarting a single agent does not count as cloning.
  await alone.kill('SIGKILL');
  for (let start = 0; start < 3; start += 1) await fleet().startAgent('agent-2').kill('SIGTERM');
  fleet().startAgent('agent-2');
  await fleet().waitUntil('agent-2 is online', async () => (await fleet().host('agent-2')).fresh);
  expect(await fleet().host('agent-2')).toMatchObject({ flags: [] });
  const host = await joinRawHost(fleet(), 'web-1');
  for (let start = 0; start < 5; start += 1) {
    host.restart();
    await host.heartbeat();
  }
  expect(await clones()).toHaveLength(1);
});

it('does not report a moved state directory as a clone', async () => {
  const agent = await fleet().joinAgent('agent-3');
  await agent.kill('SIGTERM');
  renameSync(fleet().stateOf('agent-3'), fleet().stateOf('moved'));
  fleet().startAgent('moved');
  const before = await fleet().host('agent-3');
  await fleet().waitUntil(
    'a heartbeat arrives',
    async () => (await fleet().host('agent-3')).lastSeenAt !== before.lastSeenAt,
  );
  expect(await fleet().host('agent-3')).toMatchObject({ flags: [], pending: false, pin: before.pin });
});

/** The lease counts down, and may move to the other machine some seconds later. */
function steady({ lease: _lease, lastSeenAt: _at, skewMs: _skew, ...row }: HostRow) {
  return row;
}
