/** A deadline gives online hosts enough time to switch, and the hub lists any host that it locks out. */
import { shortestDeadlineMs } from '@rollcall/core/rotation';
import { beforeEach, describe, expect, it } from 'vitest';
import { listAudit } from '../../audit/audit.ts';
import { joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, operator, type TestHub } from '../../hub.fixture.ts';
import { setDeadline } from './change-rotation.ts';
import { rotateSecret } from './rotation.fixture.ts';
import { stepRotations } from './rotation.ts';
import { showRotation } from './show-rotation.ts';

let hub: TestHub;
let hosts: readonly TestHost[];
let shortestMs: number;
beforeEach(async () => {
  hub = await createTestHub();
  shortestMs = shortestDeadlineMs(hub.settings.heartbeatMs);
  hosts = await Promise.all(['a', 'b', 'c', 'd'].map((id) => joinNew(hub, id)));
});

const rotate = (inMs: number, reason: 'planned' | 'leak' = 'leak') =>
  rotateSecret(hub, { reason, deadlineMs: hub.clock.now() + inMs });
/**
 * In each interval, every online host sends two heartbeats: one to get its delivery, one to prove it. The `canary`
 * never applies its delivery.
 */
async function pass(seconds: number, online: readonly TestHost[] = hosts, canary?: TestHost): Promise<void> {
  for (let second = 0; second < seconds; second += 1) {
    while (await stepRotations(hub));
    const host = online[second % (hub.settings.heartbeatMs / 1_000)];
    if (host !== undefined) {
      await codeOf(host.heartbeat(hub, { lost: host === canary }));
      if (host !== canary) await codeOf(host.heartbeat(hub));
    }
    await hub.wall.advance(1_000);
  }
  while (await stepRotations(hub));
}
const acceptedHosts = async () => {
  const codes = await Promise.all(hosts.map(async (host) => [host.id, await codeOf(host.heartbeat(hub))] as const));
  return codes.filter(([, code]) => code === 'done').map(([id]) => id);
};

describe('a deadline', () => {
  it.each(['planned', 'leak'] as const)(
    'that is too short is rejected, and the error contains the shortest safe one: %s',
    async (reason) => {
      await expect(rotate(11_000, reason)).rejects.toMatchObject({
        code: 'window_out_of_bounds',
        details: { minMs: shortestMs },
      });
      expect(await codeOf(rotate(shortestMs, reason))).toBe('done');
    },
  );

  it('of the shortest safe length locks out no online host, even if the canary never switches', async () => {
    await rotate(shortestMs);
    const canary = hosts[0] as TestHost;
    await pass(shortestMs / 1_000, hosts, canary);
    expect(await acceptedHosts()).toEqual(['b', 'c', 'd']);
    expect(await showRotation(hub, 'master')).toMatchObject({ rotation: { phase: 'done' }, cutOff: ['a'] });
    expect((await showRotation(hub, 'master')).verification?.reasons.map(({ code }) => code)).toContain('cut_off');
  });

  it('cannot be shortened to 11 s unless all hosts that have not switched are excluded', async () => {
    await rotate(10 * shortestMs);
    const shorten = (exclude: readonly string[]) =>
      setDeadline(hub, 'master', { untilMs: hub.clock.now() + 11_000, exclude }, operator);
    await expect(shorten(['a', 'b'])).rejects.toMatchObject({
      code: 'window_out_of_bounds',
      details: { minMs: shortestMs, hosts: ['c', 'd'] },
    });
    expect(await codeOf(shorten(['a', 'b', 'c', 'd']))).toBe('done');
  });
});

describe('hosts that a deadline locks out', () => {
  it('are listed from halfway to the deadline, and afterward in the status and the audit record', async () => {
    const online = hosts.slice(0, 3);
    await rotate(2 * shortestMs);
    await pass(shortestMs / 1_000 - 1, online);
    expect(await showRotation(hub, 'master')).toMatchObject({ cutOff: [], wouldCutOff: [] });
    await pass(1, online);
    expect(await showRotation(hub, 'master')).toMatchObject({ cutOff: [], wouldCutOff: ['d'] });
    await pass(shortestMs / 1_000 + 20, online);
    expect(await showRotation(hub, 'master')).toMatchObject({
      rotation: { phase: 'done' },
      cutOff: ['d'],
      wouldCutOff: [],
    });
    const records = await listAudit(hub.db, 0, 1_000, { action: 'rotation.advanced' });
    const disabled = records.find(({ details }) => details['phase'] === 'disable');
    expect(disabled?.details).toMatchObject({ cutOff: ['d'], because: 'window_closed' });
    expect(await acceptedHosts()).toEqual(['a', 'b', 'c']);
  });

  it('do not include hosts that have switched', async () => {
    await rotate(2 * shortestMs);
    await pass((2 * shortestMs) / 1_000 + 20);
    expect(await showRotation(hub, 'master')).toMatchObject({
      rotation: { phase: 'done' },
      cutOff: [],
      wouldCutOff: [],
    });
    expect(await acceptedHosts()).toEqual(['a', 'b', 'c', 'd']);
  });
});
