/** Services: programs on hosts that check a shared token, as their agents report them. */

import { encodeHex, utf8 } from '@rollcall/core/bytes';
import { describePlan } from '@rollcall/core/internal/plan-wording';
import { deriveProofKey } from '@rollcall/core/internal/proofs';
import { deriveReport, RecordSelection } from '@rollcall/core/internal/report';
import { tokenFileDigest } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { MasterValue } from '@rollcall/core/seal';
import type { ServiceReport, TokenReport } from '@rollcall/protocol';
import { beforeEach, describe, expect, it } from 'vitest';
import { listAudit } from '../../audit/audit.ts';
import { heartbeatBody, joinNew, requestWith, type TestHost } from '../../host.fixture.ts';
import { codeOf, createTestHub, MINUTE_MS, operator, type TestHub } from '../../hub.fixture.ts';
import { receiveHeartbeat } from '../../operations/heartbeat/heartbeat.ts';
import { dismissCopy } from '../../operations/manage-secrets/scan-hosts.ts';
import { showSecret } from '../../operations/manage-secrets/show-secret.ts';
import { acceptUnverified } from '../../operations/rotate/accept-unverified.ts';
import { excludeRotation } from '../../operations/rotate/change-rotation.ts';
import { observeRotations } from '../../operations/rotate/observe-rotations.ts';
import { planRotation } from '../../operations/rotate/plan.ts';
import { importToken, probeHub, rotateSecret } from '../../operations/rotate/rotation.fixture.ts';
import { advanceRotation, rollBackRotation, stepRotations } from '../../operations/rotate/rotation.ts';
import { showRotation } from '../../operations/rotate/show-rotation.ts';
import { CALLERS_FLUSH_MS } from '../evidence/callers.ts';
import { changeVerifiers, showVerifiers } from '../probes/change-verifiers.ts';
import { findRotation } from '../rotation/rotations.ts';

const COUNTER = 'AAAAAAAAAAAAAAAAAAAAAA';
const WINDOW_MS = 2 * MINUTE_MS;
const heartbeatMs = 10_000;

let hub: TestHub;
let web: TestHost;
let cron: TestHost;
/** The versions that a verifier without an agent accepts. */
let accepted: readonly number[];

beforeEach(async () => {
  hub = await createTestHub({
    settings: { quietWindowMs: WINDOW_MS, heartbeatMs },
    ask: {
      replica: (token) => probeHub(hub, token),
      url: async (_target, token) => (accepted.some((version) => textOf(version) === token) ? 'accepted' : 'refused'),
    },
  });
  web = await joinNew(hub, 'web-1');
  cron = await joinNew(hub, 'cron-1');
  await importToken(hub);
  await rounds(2, [api()]);
});

const textOf = (version: number) => Buffer.from(hub.secrets.read('fleet', version).value.reveal()).toString();
const phase = async () => (await findRotation(hub.db, hub.vault, 'fleet'))?.phase;
const blockers = async () =>
  (await showRotation(hub, 'fleet')).blockers.map(({ who, code }) => `${who} ${code}`).join(', ') || 'none';

/** A service that accepts what its host accepts, and reports the uses of each version. */
function api(changes: Partial<ServiceReport> = {}): ServiceReport {
  const { revision = 0, accept = [], refuse = [] } = web.tokens.get('fleet') ?? {};
  const accepts = accept.map(({ version }) => version);
  const refuses = refuse.map(({ version }) => version);
  const probe = { secret: 'fleet', revision, accepts, refuses, randomRefused: true, at: new Date(0).toISOString() };
  return { name: 'api', secret: 'fleet', probe, usage: usage(), ...changes };
}

function usage(counts: Readonly<Record<number, number>> = {}, from: readonly string[] = [], version = 1): TokenReport {
  const uses = [1, 2].map((version) => ({ version, count: counts[version] ?? 0 }));
  const samples = from.map((address) => ({
    at: new Date(hub.wall.now()).toISOString(),
    address,
    userAgent: 'nightly-report/1',
    route: '/nodes',
    host: null,
    version,
  }));
  return { secret: 'fleet', counter: COUNTER, uses, samples };
}

async function report(host: TestHost, services: readonly ServiceReport[] | undefined): Promise<void> {
  await host.heartbeat(hub, services === undefined ? {} : { body: { services: [...services] } });
}

type FileState = { state: 'reloaded' | 'unreloaded'; problem?: string };

/** cron-1 reports a program that restarts at the switch, and a file with the version that the host has. */
function reportFile(file: FileState) {
  const { send: version = 0, revision = 0 } = cron.tokens.get('fleet') ?? {};
  const master = cron.assignment?.accept[0]?.value as MasterValue;
  const key = deriveProofKey((purpose) => master.keys[purpose]?.reveal()) as Uint8Array;
  const digest = encodeHex(tokenFileDigest(key, 'fleet', utf8(textOf(version))));
  const own = { name: 'run-fleet', secret: 'fleet', version, revision, digest, restartsAtSwitch: true };
  return cron.heartbeat(hub, { body: { tokenFiles: [{ ...own, ...file }] } });
}

/**
 * Runs both hosts' heartbeats and the hub's jobs. web-1 reports `services`; a function is evaluated for each heartbeat.
 */
async function rounds(
  times: number,
  services: readonly ServiceReport[] | undefined | (() => readonly ServiceReport[]),
): Promise<void> {
  for (let round = 0; round < times; round += 1) {
    await hub.wall.advance(heartbeatMs);
    await report(web, typeof services === 'function' ? services() : services);
    await report(cron, undefined);
    do await observeRotations(hub, new AbortController().signal);
    while (await stepRotations(hub));
  }
}

const start = (auto: 'off' | 'to_disable' | 'all' = 'to_disable') =>
  rotateSecret(hub, { secret: 'fleet', auto, batch: 10 });
const reachObserve = async () => {
  await start();
  await rounds(8, () => [api()]);
  expect(await phase()).toBe('observe');
};
const quiet = WINDOW_MS / heartbeatMs + 1;

describe('a service', () => {
  it('records no evidence outside a rotation, regardless of the names its host reports', async () => {
    await reachObserve();
    await rounds(quiet, () => [api()]);
    await advanceRotation(hub, 'fleet', 'observe', operator);
    await rounds(4, () => [api()]);
    expect(await phase()).toBe('done');
    let number = 0;
    await rounds(10, () => {
      number += 1;
      return [api({ name: `api-${number}`, usage: usage({ 1: number }, ['10.0.4.7']) })];
    });
    await hub.evidence.flush();
    expect(await hub.db.selectFrom('evidence').select('verifier').execute()).toEqual([]);
  });

  it('must accept both versions before callers switch', async () => {
    await start();
    const onlyOld = () => {
      const { probe } = api();
      return [api({ probe: probe && { ...probe, accepts: [1], refuses: [2] } })];
    };
    await rounds(5, onlyOld);
    expect([await phase(), await blockers()]).toEqual(['accept', 'web-1/api version_rejected']);
    await rounds(8, () => [api()]);
    expect(await phase()).toBe('observe');
  });

  it('names no caller in a rollback until the programs have had their restart', async () => {
    await reachObserve();
    await rollBackRotation(hub, 'fleet', 'not today', operator);
    await rounds(2, () => [api()]);
    let count = 0;
    const blockersWith = async (file: FileState) => {
      count += 1;
      await hub.wall.advance(heartbeatMs);
      await report(web, [api({ usage: usage({ 2: count }, ['10.0.4.7'], 2) })]);
      await reportFile(file);
      return blockers();
    };
    const waiting = await blockersWith({ state: 'unreloaded', problem: 'token_file_restart_waiting' });
    expect(waiting).toBe('cron-1 scan_pending, cron-1 token_file_not_reloaded, replica:local quiet_window');
    expect(await blockersWith({ state: 'reloaded' })).toBe('replica:local quiet_window, web-1/api old_version_used');
  });

  it('searches a host in a rollback only after its programs have had their restart', async () => {
    await reachObserve();
    await reportFile({ state: 'reloaded' });
    cron.scan = undefined;
    await hub.wall.advance(heartbeatMs);
    await rollBackRotation(hub, 'fleet', 'not today', operator);
    const askedWith = async (file: FileState) => {
      await hub.wall.advance(heartbeatMs);
      await observeRotations(hub, new AbortController().signal);
      await stepRotations(hub);
      return (await reportFile(file)).scan;
    };
    // This report is still about the withdrawn version. Its response delivers the rollback.
    expect(await askedWith({ state: 'reloaded' })).toBeUndefined();
    expect(await askedWith({ state: 'unreloaded', problem: 'token_file_restart_waiting' })).toBeUndefined();
    expect(await blockers()).toContain('cron-1 scan_pending');
    expect(await askedWith({ state: 'reloaded' })).toBe(hub.wall.now());
  });

  it('must be probed again for each revision', async () => {
    const outdated = api();
    await start();
    await rounds(5, [outdated]);
    expect([await phase(), await blockers()]).toEqual(['accept', 'web-1/api service_not_probed']);
  });

  it('and a listener must be probed again if another epoch had the same revision', async () => {
    await start('off');
    await rounds(3, () => [api()]);
    const service = api();
    const blockersIn = async (epoch: number) => {
      const held = { fleet: { epoch, revision: service.probe?.revision ?? 0 } };
      const probes = service.probe === null ? [] : [service.probe];
      await web.heartbeat(hub, {
        body: { held, services: [service], listener: { address: '127.0.0.1:1', open: true }, probes },
      });
      return (await showRotation(hub, 'fleet')).blockers.map(({ who }) => who);
    };
    expect(await blockersIn(1)).toEqual([]);
    expect(await blockersIn(0)).toEqual(['web-1', 'web-1/api']);
  });

  it('must not have seen the old version for the whole quiet window', async () => {
    await reachObserve();
    let count = 0;
    await rounds(quiet, () => {
      count += 1;
      return [api({ usage: usage({ 1: count }, ['10.0.4.7']) })];
    });
    const { blockers: found, oldUses } = await showRotation(hub, 'fleet');
    expect(found).toMatchObject([
      { who: 'web-1/api', code: 'old_version_used', address: '10.0.4.7', userAgent: 'nightly-report/1' },
    ]);
    expect(oldUses.sources).toContainEqual(expect.objectContaining({ verifier: 'web-1/api', address: '10.0.4.7' }));
    await rounds(quiet, () => [api({ usage: usage({ 1: count }) })]);
    expect(await blockers()).toBe('none');
  });

  it('does not name callers that have switched since', async () => {
    await reachObserve();
    await rounds(1, () => [api({ usage: usage({ 1: 1 }, ['10.0.4.7']) })]);
    const found = async () => (await showRotation(hub, 'fleet')).blockers.find(({ who }) => who === 'web-1/api');
    expect(await found()).toMatchObject({ code: 'old_version_used', address: '10.0.4.7' });
    await rounds(1, () => [api({ usage: usage({ 1: 1, 2: 1 }, ['10.0.4.7'], 2) })]);
    expect(await found()).toMatchObject({ code: 'quiet_window' });
  });

  it('blocks the rotation while it does not report its callers', async () => {
    await reachObserve();
    await rounds(quiet, () => [api({ usage: null })]);
    expect(await blockers()).toBe('web-1/api usage_unreported');
    await rounds(quiet, () => [api()]);
    expect(await blockers()).toBe('none');
  });

  it('is reported as cloned while a copy of its host runs', async () => {
    await reachObserve();
    const copy = { instance: 'C'.repeat(21).concat('A'), services: [api({ usage: null })] };
    for (const seq of [1, 2, 3]) {
      await web.heartbeat(hub, { body: { ...copy, seq } });
      await rounds(1, () => [api()]);
    }
    expect(await blockers()).toContain('web-1/api host_cloned');
    await hub.wall.advance(2 * limits.cloneAlertMs);
    await web.heartbeat(hub, { body: { ...copy, seq: 4 } });
    expect(await blockers()).toContain('web-1/api usage_unreported');
  });

  it('must refuse the old version at the end', async () => {
    await reachObserve();
    await rounds(quiet, () => [api()]);
    await advanceRotation(hub, 'fleet', 'observe', operator);
    const stillBoth = () => {
      const { probe } = api();
      return [api({ probe: probe && { ...probe, accepts: [1, 2], refuses: [] } })];
    };
    await rounds(3, stillBoth);
    expect(await blockers()).toBe('web-1/api version_accepted');
    await rounds(3, () => [api()]);
    expect(await phase()).toBe('done');
  });

  it('blocks like its host when the host is offline', async () => {
    await reachObserve();
    for (let round = 0; round < quiet; round += 1) {
      await hub.wall.advance(heartbeatMs);
      await report(cron, undefined);
    }
    expect(await blockers()).toBe('web-1/api host_offline');
  });

  it('still names the caller of the old version when its host is offline', async () => {
    await reachObserve();
    await rounds(1, () => [api({ usage: usage({ 1: 1 }, ['10.0.4.7']) })]);
    expect(await blockers()).toContain('web-1/api old_version_used');
    await hub.wall.advance(2 * WINDOW_MS);
    const found = (await showRotation(hub, 'fleet')).blockers.filter(({ who }) => who === 'web-1/api');
    expect(found).toMatchObject([{ code: 'host_offline' }, { code: 'old_version_used', address: '10.0.4.7' }]);
    expect(found[1]).not.toHaveProperty('until');
  });

  it.each([
    ['by its name', 'web-1/api'],
    ['with its host', 'web-1'],
  ])('can be excluded %s', async (_how, name) => {
    await reachObserve();
    await rounds(quiet, () => [api({ usage: null })]);
    const exclude = (excluded: string) =>
      excludeRotation(hub, 'fleet', { exclude: [excluded], reason: 'its log is read by hand' }, operator);
    expect(await codeOf(exclude('web-1/app'))).toBe('exclude_unknown');
    expect(await blockers()).toBe('web-1/api usage_unreported');
    await exclude(name);
    expect(await blockers()).toBe('none');
  });

  it('prevents a rotation from disabling the old version automatically', async () => {
    await start('all');
    await rounds(8 + quiet, () => [api()]);
    expect([await phase(), await blockers()]).toEqual(['observe', 'none']);
    await excludeRotation(hub, 'fleet', { exclude: ['web-1/api'], reason: 'control' }, operator);
    await rounds(1, () => [api()]);
    expect(await phase()).not.toBe('observe');
  });
});

describe('a service that is no longer reported', () => {
  it.each([
    ['in a heartbeat without services', async () => rounds(2, undefined)],
    ['while another service is reported', async () => rounds(2, () => [api({ name: 'other' })])],
    ['with another token', async () => rounds(2, () => [api({ secret: 'other' })])],
    [
      'after a hub restart',
      async () => {
        hub = await hub.restart();
        await rounds(2, undefined);
      },
    ],
    [
      'after its host rejoined',
      async () => {
        await web.rejoin(hub);
        await rounds(2, undefined);
      },
    ],
  ])('still blocks the rotation (%s)', async (_how, vanish) => {
    await reachObserve();
    await vanish();
    expect(await blockers()).toContain('web-1/api service_missing');
    await rounds(2, () => [api()]);
    expect(await blockers()).not.toContain('web-1/api service_missing');
  });

  it('does not matter to a later rotation', async () => {
    await rounds(1, undefined);
    await start();
    await rounds(8, undefined);
    expect(await phase()).toBe('observe');
    expect(await blockers()).not.toContain('web-1/api');
  });

  it('does not matter to a later rotation after its host rejoined', async () => {
    await web.rejoin(hub);
    await rounds(2, undefined);
    await start();
    await rounds(8, undefined);
    expect(await blockers()).not.toContain('web-1/api');
  });
});

describe('callers outside a rotation', () => {
  const recent = async () => (await showSecret(hub, hub.db, 'fleet')).recentCallers ?? [];
  const stored = () => hub.db.selectFrom('meta').selectAll().where('key', '=', 'rhythms fleet').execute();
  const sees = (...from: readonly string[]) => report(web, [api({ usage: usage({}, from) })]);

  it('are listed with their last use, also after a hub restart', async () => {
    expect(await recent()).toEqual([]);
    await sees('10.0.4.7', '10.0.4.8');
    await hub.callers.flush();
    hub = await hub.restart();
    await hub.wall.advance(heartbeatMs);
    await sees('10.0.4.8');
    const seen = { userAgent: 'nightly-report/1', verifier: 'web-1/api', version: 1 };
    expect(await recent()).toMatchObject([
      { ...seen, address: '10.0.4.8', lastAt: new Date(hub.clock.now()).toISOString() },
      { ...seen, address: '10.0.4.7' },
    ]);
  });

  it('are not overwritten by the report of another host', async () => {
    await sees('10.0.4.7');
    await hub.wall.advance(heartbeatMs);
    await report(cron, [api({ usage: usage({}, ['10.0.4.7']) })]);
    expect((await recent()).map(({ verifier }) => verifier)).toEqual(['cron-1/api', 'web-1/api']);
  });

  it('are not displaced by callers that another host invents', async () => {
    await sees('10.0.4.7', '10.0.4.8');
    for (let round = 0; round < 30; round += 1) {
      await hub.wall.advance(1_000);
      const invented = Array.from({ length: 10 }, (_, n) => `10.${round}.${n}.1`);
      await report(cron, [api({ usage: usage({}, invented) })]);
    }
    await hub.callers.flush();
    const callers = await recent();
    expect(callers).toHaveLength(limits.recentCallers);
    expect(callers.filter(({ verifier }) => verifier === 'web-1/api')).toHaveLength(2);
  });

  it('are written by a job, at most once in an interval', async () => {
    await sees('10.0.4.7');
    expect(await stored()).toEqual([]);
    await hub.wall.advance(CALLERS_FLUSH_MS);
    await hub.callers.flushIfDue();
    const first = await stored();
    await sees('10.0.4.8');
    await hub.callers.flushIfDue();
    expect(await stored()).toEqual(first);
    await hub.wall.advance(CALLERS_FLUSH_MS);
    await hub.callers.flushIfDue();
    expect(await stored()).not.toEqual(first);
  });
});

describe('callers that have not switched', () => {
  const behind = async () => (await showRotation(hub, 'fleet')).callersBehind.map(({ address }) => address);
  const sees = (from: readonly string[], version: number) =>
    rounds(1, () => [api({ usage: usage({}, from, version) })]);

  it('are listed until a verifier sees them with the new version', async () => {
    await start();
    await sees(['10.0.4.7', '10.0.4.8'], 1);
    expect((await showRotation(hub, 'fleet')).callersBehind).toContainEqual({
      host: null,
      address: '10.0.4.7',
      userAgent: 'nightly-report/1',
      verifier: 'web-1/api',
      at: new Date(hub.wall.now()).toISOString(),
      rule: 'not_switched',
    });
    await sees(['10.0.4.7'], 2);
    expect(await behind()).toEqual(['10.0.4.8']);
    await sees(['10.0.4.7'], 1);
    expect(await behind()).toEqual(['10.0.4.7', '10.0.4.8']);
  });

  it('are known after the quiet window, and after a hub restart', async () => {
    await reachObserve();
    await sees(['10.0.4.7', '10.0.4.8'], 1);
    await sees(['10.0.4.8'], 2);
    await hub.callers.flush();
    hub = await hub.restart();
    await rounds(quiet, () => [api()]);
    expect([await blockers(), await behind()]).toEqual(['none', ['10.0.4.7']]);
  });

  it('include those that the hub itself has seen', async () => {
    await start();
    const call = (version: number) => {
      const request = requestWith(['X-Node-Token', textOf(version)], '10.0.4.9');
      return codeOf(receiveHeartbeat(hub, request, async () => heartbeatBody(hub)));
    };
    expect(await call(1)).toBe('done');
    expect(await behind()).toEqual(['10.0.4.9']);
    expect(await call(2)).toBe('done');
    expect(await behind()).toEqual([]);
  });

  it('exclude callers seen only with the new version or an unknown one', async () => {
    await start();
    await sees(['10.0.4.7'], 2);
    await sees(['10.0.4.7'], 3);
    expect(await behind()).toEqual([]);
    await sees(['10.0.4.7'], 1);
    await sees(['10.0.4.7'], 3);
    expect(await behind()).toEqual(['10.0.4.7']);
  });

  it('are forgotten when the rotation ends', async () => {
    await reachObserve();
    await sees(['10.0.4.7'], 1);
    await rounds(quiet, () => [api()]);
    await advanceRotation(hub, 'fleet', 'observe', operator);
    await rounds(3, () => [api()]);
    expect([await phase(), await behind()]).toEqual(['done', []]);
    await start();
    expect(await behind()).toEqual([]);
  });

  it('of one network cannot displace those of another, and their number is limited', async () => {
    await start();
    const caller = { userAgent: 'x', host: null, verifier: 'replica:local', atMs: 1 };
    hub.callers.note('fleet', { ...caller, address: '192.0.2.7', version: 1 });
    for (let n = 0; n < 5_000; n += 1) {
      hub.callers.note('fleet', { ...caller, address: '10.0.4.7', userAgent: `x${n}`, version: 1, atMs: 2 + n });
    }
    const found = await behind();
    expect(found).toHaveLength(1_000);
    expect(found).toContain('192.0.2.7');
  });
});

describe('a verifier without an agent', () => {
  const billing = { name: 'billing', url: 'https://billing.example/nodes', header: 'X-Node-Token' };
  const add = (url = billing.url) => changeVerifiers(hub, 'fleet', { add: { ...billing, url } }, operator);
  const remove = () => changeVerifiers(hub, 'fleet', { remove: 'billing' }, operator);

  beforeEach(() => {
    accepted = [1, 2];
  });

  it('is probed by the hub, and keeps observe from ending until it is excluded', async () => {
    await add();
    accepted = [1];
    await start();
    await rounds(8, () => [api()]);
    expect([await phase(), await blockers()]).toEqual(['accept', 'verifier:billing version_rejected']);
    accepted = [1, 2];
    await rounds(12 + quiet, () => [api()]);
    expect([await phase(), await blockers()]).toEqual(['observe', 'verifier:billing usage_unreported']);
    const exclude = { exclude: ['verifier:billing'], reason: 'read its log by hand' };
    await excludeRotation(hub, 'fleet', exclude, operator);
    expect(await blockers()).toBe('none');
  });

  it('is in the audit log without the query of its URL, which may have a secret', async () => {
    await add('https://billing.example/nodes?key=private');
    const entries = JSON.stringify(await hub.db.selectFrom('audit').selectAll().execute());
    expect(entries).toContain('https://billing.example/nodes');
    expect(entries).not.toContain('private');
  });

  it('can be removed, but not during a rotation', async () => {
    await add();
    await start();
    expect(await codeOf(remove())).toBe('rotation_running');
    await rollBackRotation(hub, 'fleet', 'control', operator);
    accepted = [1];
    await rounds(12, () => [api()]);
    expect(await phase()).toBe('rolled_back');
    expect(await remove()).toEqual({ verifiers: [] });
    expect(await codeOf(remove())).toBe('no_such_participant');
  });

  it.each(['?', '#'])('is listed without what follows %s in its URL', async (mark) => {
    await add(`${billing.url}${mark}api_key=hidden`);
    expect(await showVerifiers(hub, 'fleet')).toEqual({
      verifiers: [{ ...billing, url: `${billing.url}${mark}[redacted]` }],
    });
  });

  it('gets the token only at a safe address', async () => {
    expect(await codeOf(add('http://billing.example/'))).toBe('malformed_verifier_url');
    expect(await showVerifiers(hub, 'fleet')).toEqual({ verifiers: [] });
    await add();
    expect(await showVerifiers(hub, 'fleet')).toEqual({ verifiers: [billing] });
  });
});

describe('a host that reports garbage about services', () => {
  it.each<[string, () => readonly ServiceReport[]]>([
    ['an unknown version', () => [api({ usage: { ...usage(), uses: [{ version: 99, count: 1 }] } })]],
    ['a huge count', () => [api({ usage: usage({ 1: Number.MAX_SAFE_INTEGER }) })]],
    ['a token that it does not have', () => [api({ secret: 'payments', usage: usage({ 1: 9 }, ['10.0.4.7']) })]],
    ['uses of another token', () => [api({ usage: { ...usage({ 1: 9 }), secret: 'payments' } })]],
    ['the same service twice', () => [api(), api({ usage: null })]],
    ['the name of another host', () => [api({ name: 'cron-1' })]],
  ])('blocks only itself (%s)', async (_what, services) => {
    await reachObserve();
    await rounds(quiet, services);
    const others = (await showRotation(hub, 'fleet')).blockers.filter(({ who }) => !who.startsWith('web-1'));
    expect(others).toEqual([]);
    await rounds(quiet, () => [api()]);
    expect((await blockers()).replaceAll(/web-1\/(?!api)\S+ service_missing/g, '')).not.toContain('web-1/api');
  });

  it('fills neither the database nor the memory with new names, and displaces no real service', async () => {
    await reachObserve();
    let name = 0;
    await rounds(20, () =>
      Array.from({ length: 16 }, () => {
        name += 1;
        return api({ name: `s${name}`, usage: usage({ 1: 1 }, ['10.0.4.7']) });
      }),
    );
    await hub.evidence.flush();
    const rows = await hub.db.selectFrom('evidence').select('verifier').where('verifier', 'like', 'web-1/%').execute();
    expect(rows.length).toBeLessThanOrEqual(32);
    const { services } = hub.reports.of('web-1', 1);
    expect(services.map((service) => service.name).slice(0, 2)).toEqual(['api', 's1']);
    expect(services).toHaveLength(32);
    await rounds(1, () => Array.from({ length: 50 }, (_, index) => api({ name: `real${index}` })));
    expect(hub.reports.of('web-1', 1).services).toHaveLength(82);
  });
});

describe('a service that may have missed uses', () => {
  const inSession = (letter: string) => () => [api({ usage: { ...usage(), session: `${letter.repeat(21)}A` } })];

  it('blocks until one session has lasted for half the quiet window', async () => {
    await start();
    for (const letter of 'BCDEFG') await rounds(5, inSession(letter));
    expect(await blockers()).toBe('web-1/api quiet_window');
    // The hub remembers the session across its own restart.
    await hub.evidence.flush();
    hub = await hub.restart();
    await rounds(5, inSession('G'));
    for (const letter of 'HIJK') await rounds(1, inSession(letter));
    expect(await blockers()).not.toContain('web-1/api');
  });
});

describe('--auto=all', () => {
  it('does not disable the old version until every known caller has switched', async () => {
    const call = (version: number) =>
      receiveHeartbeat(hub, requestWith(['X-Node-Token', textOf(version)], '10.0.4.9'), async () => heartbeatBody(hub));
    await rounds(1, undefined);
    await start('all');
    await call(1);
    await rounds(8 + quiet, undefined);
    expect([await phase(), await blockers()]).toEqual(['observe', 'none']);
    await call(2);
    await rounds(4, undefined);
    expect(await phase()).toBe('done');
  });
});

describe('after a clean restart and one heartbeat interval', () => {
  const healthy = () => [api()];
  const failing = () => [api({ probe: null, problem: 'service_timeout' })];
  const called = () => [api({ usage: usage({ 1: 1 }, ['10.0.4.7']) })];
  const reachDisable = async () => {
    await reachObserve();
    await rounds(quiet, healthy);
    await advanceRotation(hub, 'fleet', 'observe', operator);
  };
  const reachReverting = async () => {
    await reachObserve();
    await rollBackRotation(hub, 'fleet', 'a test', operator);
  };
  const reachWithdrawing = async () => {
    await reachReverting();
    await rounds(4 + quiet, healthy);
    await advanceRotation(hub, 'fleet', 'reverting', operator);
  };
  const startWithVerifier = async () => {
    accepted = [1];
    const add = { name: 'billing', url: 'https://billing.example/', header: 'X-Node-Token' };
    await changeVerifiers(hub, 'fleet', { add }, operator);
    await start();
  };

  it.each([
    ['accept', 'web-1/api service_not_probed', () => start(), failing],
    ['accept', 'verifier:billing version_rejected', startWithVerifier, healthy],
    ['observe', 'web-1/api old_version_used', reachObserve, called],
    ['observe', 'web-1/api service_missing', reachObserve, undefined],
    ['observe', 'none', () => reachObserve().then(() => rounds(quiet, healthy)), healthy],
    ['disable', 'web-1/api service_not_probed', reachDisable, failing],
    ['reverting', 'web-1/api quiet_window', reachReverting, healthy],
    ['withdrawing', 'web-1/api service_not_probed', reachWithdrawing, failing],
  ])('the blockers of %s are the same: %s', async (expected, blocker, prepare, services) => {
    // Like real agents, these hosts send a scan only when the hub asks for one.
    for (const host of [web, cron]) host.scan = undefined;
    await prepare();
    await rounds(3, services);
    const before = await blockers();
    expect(before).toContain(blocker);
    await hub.callers.flush();
    await hub.scans.flush();
    await hub.evidence.close();
    hub = await hub.restart();
    await rounds(1, services);
    expect([await phase(), await blockers()]).toEqual([expected, before]);
  });
});

it('records first refusals and found copies for the report, across restarts of the hub and the service', async () => {
  const billing = { name: 'billing', url: 'https://billing.example/nodes', header: 'X-Node-Token' };
  await changeVerifiers(hub, 'fleet', { add: billing }, operator);
  const risk = { code: 'usage_unreported', who: ['verifier:billing'], reason: 'no log', inAdvance: true };
  await acceptUnverified(hub, 'fleet', risk, operator);
  accepted = [1, 2];
  cron.copies = ['/etc/old.bak', '/etc/cron.d/job'].map((place) => ({ secret: 'fleet', version: 1, place }));
  await reachObserve();
  await dismissCopy(hub, 'fleet', { host: 'cron-1', place: '/etc/old.bak', reason: 'unused' }, operator);
  cron.copies = cron.copies.slice(0, 1);
  await rounds(quiet, () => [api()]);
  await advanceRotation(hub, 'fleet', 'observe', operator);
  accepted = [2];
  const slow = () => api({ name: 'slow', probe: null });
  await rounds(3, () => [api(), slow()]);
  await rounds(1, () => [api({ probe: null }), slow()]);
  const restartedAt = new Date(hub.clock.now()).toISOString();
  hub = await hub.restart();
  await rounds(3, () => [api(), api({ name: 'slow' })]);

  const selection = new RecordSelection((await showRotation(hub, 'fleet')).rotation.id);
  for (const record of await listAudit(hub.db, 0, 500)) selection.add(record);
  const [leg] = deriveReport(selection, 'test')?.legs ?? [];
  const isEarly = leg?.refusals?.rows.map(({ names, firstAt }) => [names[0], firstAt && firstAt < restartedAt]);
  expect(Object.fromEntries(isEarly ?? [])).toMatchObject({
    'web-1/api': true,
    'verifier:billing': true,
    'web-1/slow': false,
  });
  expect(leg?.risks).toMatchObject([{ state: 'accepted_in_advance', by: operator.id, reason: 'no log' }]);
  expect(leg?.search?.findings.rows).toMatchObject([
    { place: '/etc/old.bak', state: 'dismissed', by: operator.id, reason: 'unused' },
    { place: '/etc/cron.d/job', state: 'gone', names: ['cron-1'] },
  ]);
});

describe('a wrapper', () => {
  const dropping = () => [api({ gaps: [{ code: 'callers_dropped', place: 'pod/api-1' }] })];

  it('tells the plan about other credentials, and holds no rotation for them', async () => {
    const noted = () => [api({ wrapper: { refusesOthers: true, hasOtherLogins: true } })];
    const readPlan = async () => describePlan(await planRotation(hub, 'fleet'), String).join('\n');
    expect(await readPlan()).not.toMatch(/derives|--share-port/);
    await rounds(1, noted);
    expect(await readPlan()).toMatch(/api on web-1: .*derives.*\nwarning,api on web-1: .*--share-port/);
    await start();
    await rounds(8 + quiet, noted);
    expect(await showRotation(hub, 'fleet')).toMatchObject({ rotation: { phase: 'observe' }, verdict: 'proven' });
  });

  it('warns in the plan of revoked JWTs, if it signs JWTs', async () => {
    const readPlan = async () => describePlan(await planRotation(hub, 'fleet'), String).join('\n');
    await rounds(1, () => [api({ wrapper: {} })]);
    expect(await readPlan()).not.toContain('JWT');
    await rounds(1, () => [api({ wrapper: { signsJwts: true } })]);
    expect(await readPlan()).toMatch(/warning,api on web-1: .*revokes a JWT.*works again/);
  });

  it.each([{}, { inAdvance: true, who: ['service:api'] }])(
    'switches no further host until dropped callers are accepted: %j',
    async (scope) => {
      await start();
      await rounds(8, dropping);
      expect(await showRotation(hub, 'fleet')).toMatchObject({
        rotation: { phase: 'switch' },
        outlook: 'blocked',
        progress: { switched: 1 },
        unverified: [{ who: 'web-1/api', code: 'callers_dropped' }],
      });
      await acceptUnverified(hub, 'fleet', { code: 'callers_dropped', reason: 'sessions', ...scope }, operator);
      await rounds(6, dropping);
      expect(await phase()).toBe('observe');
    },
  );

  it('holds no rollback for dropped callers', async () => {
    await reachObserve();
    await rounds(1, dropping);
    expect((await showRotation(hub, 'fleet')).unverified).toMatchObject([{ code: 'callers_dropped' }]);
    await rollBackRotation(hub, 'fleet', 'a test', operator);
    await rounds(4 + quiet, dropping);
    expect((await showRotation(hub, 'fleet')).verdict).toBe('proven');
  });

  it('only warns of dropped callers after a leak', async () => {
    await rotateSecret(hub, {
      secret: 'fleet',
      reason: 'leak',
      auto: 'all',
      deadlineMs: hub.clock.now() + 5 * MINUTE_MS,
    });
    await rounds(8, dropping);
    expect([await phase(), (await showRotation(hub, 'fleet')).unverified]).toMatchObject([
      'observe',
      [{ isWarning: true }],
    ]);
    await rounds(28, dropping);
    expect(await phase()).toBe('done');
  });
});
