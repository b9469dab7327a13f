import { limits } from '@rollcall/core/limits';
import type {
  AnswerOf,
  ChangeEvent,
  FleetAnswer,
  HistoryAnswer,
  RotationStatus,
  routes,
  ShowHostAnswer,
  TokenFileReport,
} from '@rollcall/protocol';
import type { FastifyInstance } from 'fastify';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createHostKey, joinNew, requestWith, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, DAY_MS, HOUR_MS, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import type { HubStatus } from '../../monitoring/health/hub-status.ts';
import { HISTORY_POINTS, HISTORY_STEP_MS } from '../../monitoring/metrics/history.ts';
import { authenticateAndNote } from '../../secrets/evidence/record-uses.ts';
import { createOperatorSocket } from '../../server/operator-listener.ts';
import { addHost } from '../join/add-host.ts';
import { importHosts } from '../join/import-hosts.ts';
import { decideAuthMethodRule } from '../manage-access/decide-auth-method.ts';
import { resumeHost, suspendHost } from '../manage-hosts/suspend-host.ts';
import { importToken, OLD_TOKEN, rotateSecret } from '../rotate/rotation.fixture.ts';
import { stepRotations } from '../rotate/rotation.ts';
import { FleetView } from './fleet-view.ts';

let hub: TestHub;
let app: FastifyInstance;
let web: TestHost;
beforeEach(async () => {
  hub = await createTestHub();
  app = createOperatorSocket(hub, async () => [], {} as HubStatus);
  web = await joinNew(hub, 'Web-1');
});
afterEach(() => app.close());

const read = async <T>(url: string) => (await app.inject(url)).json<T>();

describe('GET /v1/fleet', () => {
  beforeEach(async () => {
    await joinNew(hub, 'db-1');
    await joinNew(hub, 'db-2');
    await suspendHost(hub, 'db-2', operator);
    await addHost(hub, { host: 'web-2' }, operator);
    await hub.wall.advance(MINUTE_MS);
    await web.heartbeat(hub, { key: createHostKey() });
  });

  it.each([
    ['', 'Web-1 db-1 db-2 web-2', 4],
    ['offset=1&limit=2', 'db-1 db-2', 4],
    ['offset=9', '', 4],
    ['limit=0', '', 4],
    ['search=wEB', 'Web-1 web-2', 2],
    ['search=.', '', 0],
    ['search=web&offset=1', 'web-2', 2],
    ['status=suspended', 'db-2', 1],
    ['status=removed', '', 0],
    ['liveness=stale', 'db-1', 1],
    ['authMethod=none', 'web-2', 1],
    ['authMethod=host-token&status=active&search=db', 'db-1', 1],
    ['attention=any', 'Web-1 db-1', 2],
    ['attention=pending_key', 'Web-1', 1],
  ])('?%s selects "%s" of %d', async (query, ids, count) => {
    const { hosts, matching, totals } = await read<FleetAnswer>(`/v1/fleet?${query}`);
    expect([hosts.map(({ id }) => id).join(' '), matching, totals.hosts]).toEqual([ids, count, 4]);
  });

  it('has the columns of each host, and the totals for each filter', async () => {
    const { hosts, totals, time } = await read<FleetAnswer>('/v1/fleet');
    expect(hosts[0]).toEqual({
      id: 'Web-1',
      status: 'active',
      liveness: 'fresh',
      authMethod: 'host-token',
      lastSeenAt: time,
      certificateExpiresAt: null,
      agentVersion: '1.0.0',
      attention: ['pending_key'],
    });
    expect(totals).toMatchObject({
      status: { active: 2, invited: 1, suspended: 1 },
      liveness: { fresh: 1, stale: 1 },
      authMethod: { 'host-token': 3, none: 1 },
      attention: { any: 2, pending_key: 1, stale: 1 },
    });
  });

  it.each([
    [0, 1, -1],
    [1, 0, 0],
    [5.5 * HOUR_MS, 0, 5],
    [9 * DAY_MS, 0, 23],
  ])('counts a certificate that expires in %d ms, if its host is active', async (remainingMs, expired, step) => {
    for (const id of ['db-1', 'db-2']) {
      Object.assign(hub.registry.get(id) ?? {}, { certificateExpiresAt: hub.clock.now() + remainingMs });
    }
    const { certificates } = (await read<FleetAnswer>('/v1/fleet')).totals;
    expect([certificates.expired, certificates.expiring.indexOf(1)]).toEqual([expired, step]);
  });

  it.each([
    [{ state: 'unwritten', problem: 'token_file_disk_full' }, 'The disk for a token file is full.', 'Free some space.'],
    [{ state: 'unreloaded', problem: 'token_file_reload_failed' }, 'could not reload', 'by hand'],
    [{ state: 'unwritten', problem: 'constructor' }, 'a problem with a token file', 'rollcall agent status'],
  ] as const)('a host whose token file is %j needs attention until it recovers', async (failure, message, hint) => {
    const file = { name: 'nginx', secret: 'fleet', version: 1, revision: 1, digest: null };
    const report = async (status: Pick<TokenFileReport, 'state' | 'problem'>) => {
      await web.heartbeat(hub, { body: { tokenFiles: [{ ...file, ...status }] } });
      const { hosts } = await read<FleetAnswer>('/v1/fleet?attention=token_file_problem');
      return [hosts.map(({ id }) => id), (await read<ShowHostAnswer>('/v1/hosts/Web-1')).tokenFileProblems];
    };
    const texts = { message: expect.stringContaining(message), hint: expect.stringContaining(hint) };
    expect(await report(failure)).toEqual([
      ['Web-1'],
      [{ name: 'nginx', secret: 'fleet', code: failure.problem, ...texts }],
    ]);
    expect(await report({ state: 'unwritten' })).toEqual([[], []]);
    expect(await report({ state: 'unreloaded' })).toEqual([[], []]);
    expect(await report({ state: 'unreloaded', problem: 'token_file_restart_waiting' })).toEqual([[], []]);
    expect(await report({ state: 'reloaded' })).toEqual([[], []]);
  });

  it('rejects an unknown filter value', async () => {
    expect((await app.inject('/v1/fleet?attention=bored')).statusCode).toBe(400);
  });

  it('in a large fleet, bounds the window and reuses totals for a limited time', async () => {
    const hosts = Array.from({ length: limits.sharedReadHosts }, (_, at) => ({ host: `node-${at}`, existing: true }));
    await importHosts(hub, { hosts, dryRun: false }, operator);
    expect((await read<FleetAnswer>('/v1/fleet?limit=9999')).hosts).toHaveLength(limits.hostsPerPage);
    await suspendHost(hub, 'Web-1', operator);
    const first = async () => {
      const {
        hosts: [row],
        totals,
      } = await read<FleetAnswer>('/v1/fleet');
      return [row?.status, totals.status['suspended']];
    };
    expect(await first()).toEqual(['suspended', 1]);
    await hub.wall.advance(limits.fleetSurveyKeptMs);
    expect(await first()).toEqual(['suspended', 2]);
  });
});

it('a change stream names only the topics that have changed', async () => {
  const changes = new FleetView(hub).watch();
  const next = async (afterMs = 0) => {
    await hub.wall.advance(afterMs);
    const events: ChangeEvent[] = [];
    for await (const batch of changes()) events.push(...batch);
    return events.flatMap(({ changed }) => changed).join(' ');
  };
  expect(await next()).toBe('hosts rotations audit');
  await web.heartbeat(hub);
  expect(await next()).toBe('');
  expect(await next(MINUTE_MS)).toBe('hosts rotations audit');
  await web.heartbeat(hub);
  expect(await next()).toBe('hosts');
  await rotateSecret(hub);
  expect([await next(), await next()]).toEqual(['hosts rotations audit', 'rotations']);
});

it('GET /v1/audit pages backward through the history of a host', async () => {
  await addHost(hub, { host: 'db-1' }, operator);
  await suspendHost(hub, 'Web-1', operator);
  await resumeHost(hub, 'Web-1', operator);
  const page = async (query: string) =>
    (await read<AnswerOf<typeof routes.listAudit>>(`/v1/audit?target=Web-1&order=newest&${query}`)).records;
  const newest = await page('limit=2');
  expect(newest.map(({ action }) => action)).toEqual(['host.resumed', 'host.suspended']);
  expect([...newest, ...(await page(`before=${newest[1]?.seq}`))]).toEqual(await page(''));
});

it('GET /v1/rotations/ID can count blockers instead of listing them', async () => {
  for (const id of ['db-1', 'db-2']) await joinNew(hub, id);
  await rotateSecret(hub);
  await stepRotations(hub);
  await hub.wall.advance(MINUTE_MS);
  const offline = async (query: string) =>
    (await read<RotationStatus>(`/v1/rotations/master?${query}`)).blockers
      .filter(({ code }) => code === 'host_offline')
      .map(({ who, unlisted = 0 }) => `${who}+${unlisted}`);
  expect(await offline('')).toEqual(['Web-1+0', 'db-1+0', 'db-2+0']);
  expect(await offline('perKind=2')).toEqual(['Web-1+0', 'db-1+1']);
  expect(await offline('perKind=0')).toEqual(['Web-1+2']);
});

describe('the refusals of a host', () => {
  const refusals = async () => (await read<ShowHostAnswer>('/v1/hosts/Web-1')).refusedRequests;

  it('are counted by reason, newest first, while the sender gets the same error', async () => {
    expect(await refusals()).toEqual([]);
    const codes = [await codeOf(web.heartbeat(hub, { bearer: 'wrong' }))];
    await suspendHost(hub, 'Web-1', operator);
    codes.push(await codeOf(web.heartbeat(hub)));
    await resumeHost(hub, 'Web-1', operator);
    codes.push(await codeOf(web.heartbeat(hub, { bearer: 'wrong', from: '198.51.100.9' })));
    expect(new Set(codes)).toEqual(new Set(['unauthenticated']));
    await web.heartbeat(hub);
    expect(await refusals()).toMatchObject([
      { reason: 'invalid_credential', count: 2, address: '198.51.100.9', authMethod: 'host-token' },
      { reason: 'host_suspended', count: 1, address: '192.0.2.1' },
    ]);
  });

  it('name a denied auth method', async () => {
    await importToken(hub);
    const request = requestWith(['X-Node-Token', OLD_TOKEN, 'X-Rollcall-Host', 'Web-1']);
    expect(await codeOf(authenticateAndNote(hub, request, '/'))).toBe('done');
    await decideAuthMethodRule(hub, 'shared-token', { isAccepted: false, reason: 'test', host: 'Web-1' }, operator);
    expect(await codeOf(authenticateAndNote(hub, request, '/'))).toBe('unauthenticated');
    expect(await refusals()).toMatchObject([{ reason: 'auth_method_denied', authMethod: 'shared-token' }]);
  });
});

describe('GET /v1/history', () => {
  const sampleAfter = async (ms: number) => {
    await hub.wall.advance(ms);
    await hub.history.sampleIfDue(hub);
  };

  it('shows the use of the old version falling to zero', async () => {
    await importToken(hub, ['caller:cron']);
    await rotateSecret(hub, { secret: 'fleet' });
    await sampleAfter(0);
    for (const uses of [5, 2, 0]) {
      for (let use = 0; use < uses; use += 1) await web.heartbeat(hub, { tokens: [OLD_TOKEN] });
      hub.counts.add('heartbeats', 'refused');
      await sampleAfter(1);
      await sampleAfter(HISTORY_STEP_MS - 1);
    }
    const { points, time, replica } = await read<HistoryAnswer>('/v1/history');
    expect(points.map(({ oldUses }) => oldUses['fleet'])).toEqual([0.5, 0.2, 0]);
    expect(points.at(-1)).toMatchObject({ at: time, accepted: 0, refused: 0.1, authMethods: { 'host-token': 1 } });
    expect(replica).toBeNull();
    expect((await read<HistoryAnswer>('/v1/history?seconds=20')).points).toHaveLength(2);
  });

  it('is bounded in age and size, and keeps its averages exact', async () => {
    for (let ms = 0; ms < 8 * DAY_MS; ms += 10 * MINUTE_MS) {
      for (let count = 0; count < 6; count += 1) hub.counts.add('heartbeats', 'ok');
      await sampleAfter(10 * MINUTE_MS);
    }
    const { points, time } = await read<HistoryAnswer>('/v1/history?seconds=99999999');
    expect(points.length).toBeLessThanOrEqual(HISTORY_POINTS + 1);
    expect((Date.parse(time) - Date.parse(points[0]?.at ?? '')) / DAY_MS).toBeCloseTo(6.95, 1);
    expect(new Set(points.map(({ accepted }) => accepted))).toEqual(new Set([0.01]));
  });
});
