/** Alerts depend on these metrics. Each must keep its type and labels, and change when the event it measures occurs. */

import type { AuthMethod } from '@rollcall/core/auth-methods';
import { errorTable } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { anyErrorCode, anySecret, anyVersion, type MetricRow, metricTable } from '@rollcall/protocol';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { authenticate } from '../../access/authentication/authenticate.ts';
import { prove } from '../../fleet/key-proofs/key-proof.fixture.ts';
import { addExisting, attackerBearer, createHostKey, joinNew, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, DAY_MS, HOUR_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { addHost } from '../../operations/join/add-host.ts';
import { decideAuthMethodRule } from '../../operations/manage-access/decide-auth-method.ts';
import { issueHostToken } from '../../operations/manage-access/issue-host-token.ts';
import { evictHost } from '../../operations/manage-hosts/end-host.ts';
import { suspendHost } from '../../operations/manage-hosts/suspend-host.ts';
import { importToken, OLD_TOKEN, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { stepRotations } from '../../operations/rotate/rotation.ts';
import { startRehearsal } from '../../operations/schedule/rehearse.ts';
import { scheduleRotations } from '../../operations/schedule/schedules.ts';
import { retireRotation } from '../../secrets/master-key/retire.ts';
import { runJobs } from '../../server/run-jobs.ts';
import { type Scrape, scrape } from './metrics.fixture.ts';

/** The metrics that alerts can rely on. */
const contract: Readonly<Record<string, readonly [type: string, ...labels: string[]]>> = {
  rollcall_heartbeats_total: ['counter', 'result'],
  rollcall_auth_total: ['counter', 'auth_method', 'result'],
  rollcall_secret_uses_total: ['counter', 'secret', 'kind'],
  rollcall_hosts_ahead: ['gauge', 'secret'],
  rollcall_rotation_lost: ['gauge', 'secret'],
  rollcall_hosts_rejection_unconfirmed: ['gauge', 'secret'],
  rollcall_hosts_reverted: ['gauge', 'secret', 'verified'],
  rollcall_refused_callers: ['gauge', 'secret'],
  rollcall_hosts: ['gauge', 'status'],
  rollcall_hosts_fresh: ['gauge'],
  rollcall_hosts_without_usable_pin: ['gauge'],
  rollcall_hosts_not_proven: ['gauge', 'secret'],
  rollcall_hosts_by_auth_method: ['gauge', 'auth_method'],
  rollcall_pending_pins: ['gauge'],
  rollcall_deliveries_due: ['gauge', 'secret'],
  rollcall_delivery_refusals_total: ['counter', 'reason'],
  rollcall_rotation_phase: ['gauge', 'secret', 'phase'],
  rollcall_rotation_blockers: ['gauge', 'secret'],
  rollcall_master_version_verify_until_seconds: ['gauge'],
  rollcall_certificates_expiring: ['gauge', 'within'],
  rollcall_clock_skew_seconds: ['histogram'],
  rollcall_heartbeat_duration_seconds: ['histogram'],
  rollcall_job_duration_seconds: ['histogram', 'job'],
};
/** Metrics of features that do not exist yet. */
const later = ['rollcall_placements_total'];

let hub: TestHub;
let host: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  host = await joinNew(hub, 'agent-7');
});

const rotate = () => rotateSecret(hub);
/** The only blocker is that the hub cannot probe itself in this test. The host has no listener. */
async function rotateToken(): Promise<void> {
  await rotateSecret(hub, { secret: 'fleet', batch: 1 });
}
function recordRefused(): void {
  const caller = { verifier: 'replica:local', address: '10.0.4.7', userAgent: 'nightly-report/1', host: null };
  hub.refused.note('fleet', 1, { ...caller, count: 1, atMs: hub.clock.now() });
}
async function sendToken(token: string): Promise<unknown> {
  return authenticate(hub, { rawHeaders: ['X-Node-Token', token] });
}
async function heartbeatByRandomToken(): Promise<unknown> {
  return host.heartbeat(hub, { bearer: (await issueHostToken(hub, 'agent-7', operator)).token });
}
async function refuseAuthMethod(authMethod: AuthMethod, only?: string): Promise<unknown> {
  const of = only === undefined ? {} : { host: only };
  return decideAuthMethodRule(hub, authMethod, { isAccepted: false, reason: 'x', ...of }, operator);
}
async function disableSharedToken(): Promise<void> {
  await rotateSecret(hub, { secret: 'auth-method:shared-token' });
}
const rehearse = () => startRehearsal(hub, { secret: 'fleet' }, operator);
async function step(): Promise<void> {
  while (await stepRotations(hub));
}
/** Afterward, the rotation only waits for its deadline. */
async function rotateUntilObserve(): Promise<void> {
  await rotate();
  for (let round = 0; round < 4; round += 1) {
    await step();
    await host.heartbeat(hub);
  }
}

describe('the metrics', () => {
  it.each(Object.entries(contract))('%s is %j', async (name, [type, ...labels]) => {
    const row: MetricRow | undefined = metricTable[name as keyof typeof metricTable];
    expect(row?.type).toBe(type);
    // Labels can be added, but not removed.
    expect(Object.keys(row?.labels ?? {})).toEqual(expect.arrayContaining(labels));
    expect((await scrape(hub)).types.get(name)).toBe(type);
  });

  it('do not exist for missing features', () => {
    expect(later.filter((name) => name in metricTable)).toEqual([]);
  });
});

type Act = () => Promise<unknown>;
const code = (error: unknown) => (error as { code?: string }).code;
const refused = (act: Promise<unknown>) => act.then(() => Promise.reject(new Error('expected a refusal')), code);

describe('an event updates its metric:', () => {
  // biome-ignore format: a table
  it.each<readonly [series: string, by: number, act: Act]>([
    ['rollcall_auth_total{auth_method="host-token",result="ok"}', 1, () => host.heartbeat(hub)],
    ['rollcall_auth_total{auth_method="host-token",result="refused"}', 1, () => refused(host.heartbeat(hub, { bearer: 'rcb_x' }))],
    ['rollcall_secret_uses_total{secret="master",kind="current"}', 1, () => host.heartbeat(hub)],
    ['rollcall_secret_uses_total{secret="master",kind="retiring"}', 1, async () => { await rotate(); await host.heartbeat(hub); }],
    ['rollcall_hosts{status="invited"}', 1, () => addHost(hub, { host: 'agent-8' }, operator)],
    ['rollcall_hosts{status="active"}', 1, () => addExisting(hub, 'agent-8')],
    ['rollcall_hosts{status="suspended"}', 1, () => suspendHost(hub, 'agent-7', operator)],
    ['rollcall_hosts{status="active"}', -1, () => suspendHost(hub, 'agent-7', operator)],
    ['rollcall_hosts{status="evicted"}', 1, () => evictHost(hub, 'agent-7', false, operator)],
    ['rollcall_heartbeat_interval_seconds', 10, async () => { hub.settings.heartbeatMs *= 2; }],
    ['rollcall_hosts_fresh', -1, () => hub.wall.advance(limits.freshMinMs + 1)],
    ['rollcall_hosts_by_auth_method{auth_method="host-token"}', 1, () => joinNew(hub, 'agent-8')],
    ['rollcall_auth_total{auth_method="host-token",result="ok"}', 1, heartbeatByRandomToken],
    ['rollcall_auth_total{auth_method="host-token",result="refused"}', 1, () => refused(host.heartbeat(hub, { bearer: 'rch_x' }))],
    ['rollcall_auth_method_accepted{auth_method="shared-token"}', -1, () => refuseAuthMethod('shared-token')],
    ['rollcall_auth_method_accepted{auth_method="host-token"}', 0, () => refuseAuthMethod('shared-token')],
    ['rollcall_auth_method_exceptions{auth_method="shared-token"}', 1, () => refuseAuthMethod('shared-token', 'agent-7')],
    ['rollcall_auth_method_exceptions{auth_method="shared-token"}', 0, () => refuseAuthMethod('shared-token')],
    ['rollcall_check_ok{check="trust_record"}', -1, async () => { hub.trustStorage.error = 'EIO'; await joinNew(hub, 'agent-9'); await hub.trust.save(); }],
    ['rollcall_check_ok{check="auth_method_policy"}', -1, async () => { await refuseAuthMethod('shared-token'); hub.tamper('update auth_policies set accepted = 1'); await hub.registry.reloadAll(); }],
    ['rollcall_hosts_without_usable_pin', 1, () => addHost(hub, { host: 'agent-8' }, operator)],
    ['rollcall_hosts_not_proven{secret="master"}', 1, rotate],
    ['rollcall_recoveries_total{result="granted"}', 1, () => prove(hub, host)],
    ['rollcall_host_key_rotations_total{result="granted"}', 1, () => prove(hub, host, { next: createHostKey() })],
    ['rollcall_leases{state="held"}', 1, () => host.heartbeat(hub, { body: { leaseHolder: 'a' } })],
    ['rollcall_recoveries_waiting', 1, () => { hub.settings.recovery = 'operator'; return codeOf(prove(hub, host)); }],
    ['rollcall_frozen_host_keys', 1, async () => { await prove(hub, host); await codeOf(prove(hub, host, { attempt: 9 })); }],
    ['rollcall_pinned_keys{suite="x-wing"}', 1, () => joinNew(hub, 'agent-8')],
    ['rollcall_pending_pins', 1, () => host.heartbeat(hub, { key: createHostKey() })],
    ['rollcall_deliveries_due{secret="master"}', 1, async () => { await rotate(); await step(); }],
    ['rollcall_deliveries_due{secret="master"}', 0, () => addExisting(hub, 'agent-8')],
    ['rollcall_delivery_refusals_total{reason="disk_full"}', 1, () => host.heartbeat(hub, { body: { refused: [{ secret: 'master', reason: 'disk_full' }] } })],
    ['rollcall_rotation_phase{secret="master",phase="accept"}', 1, rotate],
    ['rollcall_rotation_phase{secret="auth-method:shared-token",phase="accept"}', 1, disableSharedToken],
    ['rollcall_rotation_blockers{secret="auth-method:shared-token"}', 1, async () => { await refuseAuthMethod('mtls', 'agent-7'); await refuseAuthMethod('host-token', 'agent-7'); await disableSharedToken(); }],
    ['rollcall_rotation_would_cut_off{secret="master"}', 0, async () => { await rotate(); await hub.wall.advance(3 * DAY_MS); }],
    ['rollcall_rotation_would_cut_off{secret="master"}', 1, async () => { await rotate(); await hub.wall.advance(4 * DAY_MS); }],
    ['rollcall_rotation_blockers{secret="master"}', 1, async () => { await rotate(); await step(); }],
    ['rollcall_rotation_actionable_blockers{secret="master"}', 1, async () => { await rotate(); await step(); }],
    ['rollcall_rotation_blockers{secret="master"}', 1, rotateUntilObserve],
    ['rollcall_rotation_actionable_blockers{secret="master"}', 0, rotateUntilObserve],
    ['rollcall_rotation_items{secret="master",verdict="waiting"}', 1, rotateUntilObserve],
    ['rollcall_rotation_items{secret="master",verdict="blocked"}', 0, rotateUntilObserve],
    ['rollcall_instances_total{kind="new"}', 1, () => { host.newInstance(); return host.heartbeat(hub); }],
    ['rollcall_instances_total{kind="replay"}', 1, () => { host.seq -= 1; return host.heartbeat(hub); }],
    ['rollcall_publications_total{result="unusable_key"}', 1, () => host.heartbeat(hub, { body: { hostKey: { suite: 'x25519', public: 'A'.repeat(43) } } })],
    ['rollcall_clock_skew_seconds_count', 1, () => host.heartbeat(hub)],
    ['rollcall_clock_skew_seconds_sum', 90, () => host.heartbeat(hub, { body: { sentAt: new Date(hub.wall.now() - 90_000).toISOString() } })],
    ['rollcall_clock_skew_seconds_sum', 90, () => host.heartbeat(hub, { body: { sentAt: new Date(hub.wall.now() + 90_000).toISOString() } })],
    ['rollcall_clock_skew_seconds_bucket{le="60"}', 0, () => host.heartbeat(hub, { body: { sentAt: new Date(hub.wall.now() + 90_000).toISOString() } })],
    ['rollcall_clock_skew_seconds_bucket{le="300"}', 1, () => host.heartbeat(hub, { body: { sentAt: new Date(hub.wall.now() + 90_000).toISOString() } })],
    ['rollcall_check_ok{check="hub_time"}', -1, () => { hub.wall.setWall(hub.wall.now() + DAY_MS); return hub.wall.advance(0); }],
    ['rollcall_check_ok{check="pin_store"}', -1, async () => { hub.tamper('update host_keys set since = since + 1'); await hub.registry.reloadAll(); }],
  ])('%s, by %d', moves);

  // biome-ignore format: a table
  it.each<readonly [series: string, by: number, act: Act]>([
    ['rollcall_auth_total{auth_method="shared-token",result="ok"}', 1, () => sendToken(OLD_TOKEN)],
    ['rollcall_auth_total{auth_method="shared-token",result="refused"}', 1, () => refused(sendToken('x'))],
    ['rollcall_secret_uses_total{secret="fleet",kind="current"}', 1, async () => { await host.heartbeat(hub); await host.heartbeat(hub); }],
    ['rollcall_secret_uses_total{secret="fleet",kind="retiring"}', 0, () => host.heartbeat(hub)],
    ['rollcall_refused_callers{secret="fleet"}', 1, async () => recordRefused()],
    ['rollcall_refused_callers{secret="fleet"}', 0, async () => { recordRefused(); await hub.wall.advance(2 * HOUR_MS); }],
    ['rollcall_deliveries_due{secret="fleet"}', -1, async () => { await host.heartbeat(hub); await host.heartbeat(hub); }],
    ['rollcall_hosts_not_proven{secret="fleet"}', -1, async () => { await host.heartbeat(hub); await host.heartbeat(hub); }],
    ['rollcall_rotation_phase{secret="fleet",phase="accept"}', 1, rotateToken],
    ['rollcall_rotation_blockers{secret="fleet"}', 1, rotateToken],
    ['rollcall_rehearsal_running{secret="fleet"}', 1, rehearse],
    ['rollcall_rotation_phase{secret="fleet",phase="accept"}', 0, rehearse],
    ['rollcall_rotation_blockers{secret="fleet"}', 0, rehearse],
    ['rollcall_rehearsal_findings{secret="fleet"}', 1, async () => { await rehearse(); await hub.wall.advance(HOUR_MS); await step(); }],
    ['rollcall_rotation_overdue{secret="master"}', 1, async () => { await scheduleRotations(hub, { secret: 'master', cron: '* * * * *' }, operator); await hub.wall.advance(2 * HOUR_MS); }],
    ['rollcall_rehearsal_overdue{secret="fleet"}', 1, async () => { await rehearse(); await hub.wall.advance(2 * HOUR_MS); }],
    ['rollcall_check_ok{check="secret_store"}', -1, () => { hub.tamper(`update secrets set created_at = created_at + 1 where name = 'fleet'`); return hub.secrets.reload(); }],
  ])('of a shared token: %s, by %d', async (series, by, act) => {
    await importToken(hub);
    await moves(series, by, act);
  });

  async function moves(series: string, by: number, act: Act): Promise<void> {
    const before = (await scrape(hub)).value(series);
    await act();
    const after = (await scrape(hub)).value(series);
    // The series must exist before the first event. Otherwise, Prometheus sees no increase.
    expect([typeof before, after]).toEqual(['number', (before ?? 0) + by]);
  }

  it('rollcall_master_version_verify_until_seconds, from 0 to the deadline and back', async () => {
    const series = 'rollcall_master_version_verify_until_seconds';
    expect((await scrape(hub)).value(series)).toBe(0);
    await rotate();
    expect((await scrape(hub)).value(series)).toBe((hub.wall.now() + hub.settings.gracePeriodMs) / 1_000);
    await step();
    for (let turn = 0; turn < 4; turn += 1) {
      await host.heartbeat(hub);
      await step();
    }
    await retireRotation(hub, 'master', { now: true, exclude: [] }, operator);
    await step();
    for (let turn = 0; turn < 4; turn += 1) {
      await host.heartbeat(hub);
      await step();
    }
    expect((await scrape(hub)).value('rollcall_hosts_not_proven{secret="master"}')).toBe(0);
    expect((await scrape(hub)).value(series)).toBe(0);
  });

  it('rollcall_certificates_expiring, cumulative and with expired certificates', async () => {
    const ends = (...inMs: number[]) => inMs.map((ms) => ({ kind: 'hub' as const, endsAtMs: hub.wall.now() + ms }));
    const counts = async (...inMs: number[]) => {
      const { value } = await scrape(hub, { certificates: ends(...inMs) });
      return ['6h', '1d', '7d', '30d'].map((within) =>
        value(`rollcall_certificates_expiring{kind="hub",within="${within}"}`),
      );
    };
    expect(await counts()).toEqual([0, 0, 0, 0]);
    expect(await counts(40 * DAY_MS)).toEqual([0, 0, 0, 0]);
    expect(await counts(8 * DAY_MS, 2 * HOUR_MS)).toEqual([1, 1, 1, 2]);
    expect(await counts(-DAY_MS, 23 * HOUR_MS)).toEqual([1, 2, 2, 2]);
  });

  it('job metrics, on failure and on recovery', { tags: ['injects-bug'] }, async () => {
    const jobs = runJobs(hub, hub.wall, { renewIfDue: async () => undefined });
    onTestFinished(() => jobs.stop());
    const pass = async (ms: number) => {
      for (let turn = 0; turn < 10; turn += 1) await new Promise(setImmediate);
      await hub.wall.advance(ms);
      for (let turn = 0; turn < 10; turn += 1) await new Promise(setImmediate);
    };
    const of = async (metric: string) => (await scrape(hub, { jobs })).value(`rollcall_job_${metric}{job="secrets"}`);
    await pass(0);
    expect([await of('failures_total'), await of('failures_in_a_row'), await of('duration_seconds_count')]).toEqual([
      0, 0, 1,
    ]);
    hub.tamper('alter table secrets rename to away');
    await pass(limits.storePollMs);
    await pass(limits.jobRetryFirstMs);
    expect([await of('failures_total'), await of('failures_in_a_row')]).toEqual([2, 2]);
    hub.tamper('alter table away rename to secrets');
    await pass(limits.jobRetryMaxMs);
    expect([await of('failures_total'), await of('failures_in_a_row')]).toEqual([2, 0]);
  });

  it('the first scrape has the current values', async () => {
    await addHost(hub, { host: 'agent-8' }, operator);
    expect((await scrape(hub)).value('rollcall_hosts{status="invited"}')).toBe(1);
  });
});

describe('a damaged database', () => {
  it('omits registry metrics instead of reporting zero, and keeps the self-checks', async () => {
    expect((await scrape(hub)).value('rollcall_hosts{status="active"}')).toBe(1);
    hub.tamper('update secret_versions set created_at = created_at + 1');
    const { value, series } = await scrape(hub);
    expect(
      series.filter(({ name }) => /^rollcall_(?:hosts|pending|deliveries|rotation|master_version)/.test(name)),
    ).toEqual([]);
    expect(value('rollcall_check_ok{check="secret_store"}')).toBe(0);
    expect(value('rollcall_check_ok{check="database"}')).toBe(1);
    expect(value('rollcall_auth_total{auth_method="host-token",result="ok"}')).toBeGreaterThan(0);
  });
});

describe('labels', () => {
  it('use only values from the table, regardless of what hosts and attackers send', async () => {
    const words = ['stranger-1', 'x'.repeat(64), '"} 1\nrollcall_evil 1', 'agent-7', 'constructor', '__proto__'];
    const before = await scrape(hub);
    for (const word of words) {
      await refused(host.heartbeat(hub, { bearer: word }));
      await refused(host.heartbeat(hub, { bearer: attackerBearer(hub, 'agent-8', 1, 1) }));
      const body = {
        refused: [{ secret: word, reason: word }],
        agent: { version: word },
        hostKey: { suite: word, public: word },
        startup: word as 'fresh',
        sentAt: word,
      };
      await host.heartbeat(hub, { body });
    }
    const after = await scrape(hub);
    expect(unknownLabels(after)).toEqual([]);
    for (const word of words) expect(after.text).not.toContain(word === '__proto__' ? word : `"${word}"`);
    expect(after.text).not.toMatch(/agent-7|192\.0\.2\.1|rcb_/);
    expect(new Set(after.series.map(({ name }) => name))).toEqual(new Set(before.series.map(({ name }) => name)));
    // Control: these heartbeats were counted.
    expect(after.value('rollcall_delivery_refusals_total{reason="other"}')).toBe(words.length);
  });

  it('the check above finds unknown values', async () => {
    const good = await scrape(hub);
    const series = [...good.series, { name: 'rollcall_hosts', labels: { status: 'agent-7' }, value: 1 }];
    expect(unknownLabels({ ...good, series })).toEqual(['rollcall_hosts status agent-7']);
    const other = [...good.series, { name: 'rollcall_hosts', labels: { host: 'active' }, value: 1 }];
    expect(unknownLabels({ ...good, series: other })).toEqual(['rollcall_hosts host active']);
  });
});

function unknownLabels({ series }: Scrape): readonly string[] {
  return series.flatMap(({ name, labels }) =>
    Object.entries(labels)
      .filter(([label, word]) => !isInTable(name, label, word))
      .map(([label, word]) => `${name} ${label} ${word}`),
  );
}

function isInTable(name: string, label: string, word: string): boolean {
  const ofHistogram = name.replace(/_(?:bucket|sum|count)$/, '');
  const row = (metricTable as Readonly<Record<string, MetricRow>>)[name in metricTable ? name : ofHistogram];
  if (row?.type === 'histogram' && label === 'le') return /^(?:\d+(?:\.\d+)?|\+Inf)$/.test(word);
  const known = row?.labels[label] ?? [];
  if (known.includes(anyErrorCode) && Object.hasOwn(errorTable, word)) return true;
  if (known.includes(anySecret) && word === 'fleet') return true;
  if (known.includes(anyVersion)) return /^\d+\.\d+\.\d+$/.test(word);
  return known.includes(word);
}
