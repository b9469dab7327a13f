/** The upgrade from e74c039, whose data has other tables and fields. */
import { readlinkSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import type { RotationStatus } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import { buildRelease, findNode20, hasCommit, onNode20, releases } from '../harness/previous-release.ts';
import { hasStrace, ONE_THREAD, readCalls, underStrace } from '../harness/strace.ts';
import { sample, sweepsAll } from '../harness/sweep.ts';
import { agentHosts } from './archive.ts';
import { Unpacked } from './unpack.ts';

const commit = releases[0]?.commit ?? '';

// Skipped without the Git history, or without the Node that the release needs.
it.skipIf(!hasCommit(commit) || !findNode20())(
  'an old agent keeps its tokens, and is named until its upgrade',
  async () => {
    const at = new Unpacked(commit);
    const files = () => [readlinkSync(at.path('tokens/a')), at.read('tokens/a/present'), at.read('tokens/a/accept')];
    const before = files();
    await at.startHub();
    const old = await at.startAgent('a', { main: onNode20(await buildRelease(commit)) });
    await at.waitUntil('the hub has refused two heartbeats', () => old.stderr().split('status 400').length > 2);
    expect(await at.host('a')).toMatchObject({ fresh: false, flags: expect.arrayContaining(['agent_too_old']) });
    expect(await oldAgents(at)).toContain('on a, b');
    for (const secret of ['paused', 'api', 'closing']) {
      const { blockers } = await at.ask<RotationStatus>(`/v1/rotations/${secret}`);
      expect(
        blockers.map(({ who }) => who),
        secret,
      ).toEqual(expect.arrayContaining(['a', 'b']));
    }
    expect(files()).toEqual(before);

    await old.kill('SIGTERM');
    await at.startAgent('a');
    await at.waitUntil('a is online', async () => (await at.host('a')).fresh);
    expect((await at.host('a')).flags).toEqual([]);
    expect(await oldAgents(at)).toContain('on b');
    await at.run('agent', 'wait', 'api', '--state', at.path('state-a'));
    expect(files().slice(1)).toEqual(before.slice(1));
  },
);

it('the fleet moves to an offline root, and an earlier rejoin token works', async () => {
  const at = new Unpacked(commit);
  await at.startHub();
  for (const host of [...agentHosts, 'rekeyed']) {
    await at.startAgent(host);
    await at.waitUntil(`${host} uses mTLS`, async () => (await at.host(host)).authMethod === 'mtls');
  }
  expect(await at.host('rekeyed')).toMatchObject({ incarnation: 2, pending: false });
  expect(await oldAgents(at)).toBeUndefined();
  const oldRoot = await at.run('authority', 'bundle');
  const request = at.write('request.pem', await at.run('authority', 'request'));
  const chain = await at.run(
    'authority',
    'sign',
    request,
    '--new-root',
    at.path('root.pem'),
    '--trust-domain',
    'rollcall.internal',
  );
  await at.run('authority', 'rotate', at.write('chain.pem', chain));
  await at.finishRotation('authority');
  expect(await at.run('authority', 'bundle')).not.toContain(oldRoot);
});

it('commands explain an unconverted database, and work after the first start', async () => {
  const at = new Unpacked(commit);
  const backUp = ['hub', 'backup', at.path('new.backup'), '--dir', at.path('hub')];
  const refused = at.start(backUp);
  const doctor = at.start(['doctor', '--dir', at.path('hub'), '--json']);
  await Promise.all([refused.ended, doctor.ended]);
  expect(refused.stderr()).toContain('database_not_converted');
  expect(doctor.stdout()).toContain('schema_older');
  await (await at.startHub()).kill('SIGTERM');
  await at.run(...backUp);
});

// Skipped where strace is missing or not allowed.
describe.skipIf(!hasStrace)('a kill during the conversion', { timeout: sweepsAll ? 3_600_000 : 240_000 }, () => {
  // strace counts the calls of each thread, and two threads write these files. So each file is traced alone.
  it.each([
    ['hub.db.e74c039.partial', 2],
    ['hub.db-wal', 1],
  ])('loses nothing of the hub, at the calls on %s', async (file, size) => {
    const paths = (at: Unpacked) => [at.path(`hub/${file}`)];
    const first = new Unpacked(commit);
    const original = dump(first.path('hub/hub.db'));
    await (
      await first.launchHub([], { env: ONE_THREAD, under: underStrace(paths(first), first.path('calls')) })
    ).kill();
    const calls = readCalls(first.path('calls')).filter(({ changes }) => changes);
    expect(calls.length).toBeGreaterThan(1);
    for (const call of sample(calls, size)) {
      const at = new Unpacked(commit);
      const under = underStrace(paths(at), at.path('calls'), { call, what: 'KILL' });
      const killed = await at.launchHub([], { env: ONE_THREAD, under });
      await at.waitUntil(`the hub is killed at ${call.name} ${call.nth}`, killed.hasEnded);
      expect((await killed.ended).signal).toBe('SIGKILL');
      const hub = await at.startHub();
      await at.expectSameData();
      expect(dump(at.path('hub/hub.db.e74c039'))).toEqual(original);
      await hub.kill();
    }
  });

  // The first rename saves the copy, and the next two replace the slots.
  it.each(sample([1, 2, 3], 1))('loses nothing of an agent, at rename %i', async (nth) => {
    const at = new Unpacked(commit);
    const counterOf = (slot: string) => Number(/"counter":(\d+)/.exec(slot)?.[1]);
    const [newest] = [at.read('state-b/state-a'), at.read('state-b/state-b')].sort(
      (x, y) => counterOf(y) - counterOf(x),
    );
    await at.startHub();
    const fault = { call: { name: 'rename', nth, changes: true }, what: 'KILL' } as const;
    const under = underStrace([at.path('state-b/state.tmp')], at.path('calls'), fault);
    expect((await (await at.startAgent('b', { env: ONE_THREAD, under })).ended).signal).toBe('SIGKILL');
    await at.startAgent('b');
    await at.waitUntil('b has the new master key', async () => (await at.host('b')).proven['master']?.version === 3);
    expect(at.read('state-b/state.e74c039')).toBe(newest);
  });
});

async function oldAgents(at: Unpacked): Promise<string | undefined> {
  return (await at.failedChecks()).find(({ name }) => name === 'old_agents')?.detail;
}

function dump(file: string): unknown[] {
  const db = new DatabaseSync(file);
  const tables = db.prepare("select name from sqlite_schema where type = 'table'").all();
  const rows = tables.map(({ name }) => [name, db.prepare(`select * from ${String(name)}`).all()]);
  db.close();
  return rows;
}
