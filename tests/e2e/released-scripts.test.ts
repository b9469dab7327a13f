/** Scripts that were written for a release get the same exit codes, fields and files from today's programs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { findBreaks } from '../../scripts/surface/compare.ts';
import { readRecord, releaseNames, scriptOf } from '../../scripts/surface/records.ts';
import { runScript } from '../../scripts/surface/run-script.ts';
import { withoutLosses } from '../surface/losses.ts';
import { mainFile } from './harness/child.ts';
import { exchange } from './harness/exchange.ts';
import { freePort } from './harness/fleet.ts';
import { useFleet } from './harness/use-fleet.ts';
import { whileAdvancing } from './release-data/archive.ts';

const removedAtRetire = (field: string): string =>
  `run rotation retire master --now --exclude web cron --yes .json.${field}: removed`;
/** The recorded releases omit these fields for a finished rotation. This one can finish before the hub responds. */
const ONLY_WHILE_RUNNING = ['verdict', 'outlook', 'actions'].map(removedAtRetire);

for (const [script, names] of Map.groupBy(releaseNames, scriptOf)) {
  it(`runs the script of ${names.join(' and ')}`, { timeout: 900_000 }, async () => {
    const today = await runScript(script, mainFile);
    const breaks = names.flatMap((name) => withoutLosses(name, findBreaks(readRecord(name, 'observed'), today)));
    const hasFinishedFirst = breaks.includes(removedAtRetire('verdict'));
    expect(breaks.filter((line) => !(hasFinishedFirst && ONLY_WHILE_RUNNING.includes(line)))).toEqual([]);
  });
}

describe('the operator API of e74c039', () => {
  let port = 0;
  beforeAll(async () => {
    port = await freePort();
  });
  const fleet = useFleet(() => ({
    hubFlags: ['--operators', `127.0.0.1:${port}`],
    hubEnv: { ROLLCALL_BEAT: '200ms' },
  }));
  const post = <T>(path: string, body: object) => fleet().ask<T>('POST', `/v1/${path}`, body);

  it('manages hosts', async () => {
    for (const path of ['hosts', 'hosts/db/reenrol']) {
      const answer = await post<{ expiresAt: string }>(path, { host: 'db', reach: 'pull', tokenLifeMs: 3 * 3_600_000 });
      expect((Date.parse(answer.expiresAt) - Date.now()) / 3_600_000).toBeCloseTo(3, 1);
    }
    await post('hosts', { host: 'cron', token: true });
    const { id } = await post<{ id: string }>('hosts/cron/tokens', {});
    await post(`hosts/cron/tokens/${id}/end`, {});
    expect(await fleet().host('db')).toMatchObject({ life: 1, reach: 'pull' });
  });

  it('rotates a token whose program reads the old files', async () => {
    const path = join(fleet().dir, 'tokens');
    const read = (name: string) => readFileSync(join(path, name), 'utf8');
    const token = fleet().write('web.token', await fleet().addHost('web'));
    expect(await post('secrets', { name: 'fleet', holders: ['web'] })).toMatchObject({ holders: ['web'] });
    const config = fleet().write('web.yaml', `enrol: ${token}\nsinks: [{name: web, secret: fleet, path: ${path}}]`);
    fleet().startAgent('web', '--config', config);
    const old = await fleet().waitUntil('the token is written', () => read('present'));
    expect(old).toBe(read('send'));
    await fleet().addHost('late');
    expect(await post('secrets/fleet/holders', { add: ['late'], remove: [] })).toMatchObject({
      holders: ['late', 'web'],
    });
    expect(await post('rotations', { secret: 'fleet', reason: 'planned', leave: ['late'] })).toMatchObject({
      rotation: { left: ['late'] },
    });
    const next = await fleet().waitUntil('the next token is written', () => read('next'));
    await fleet().waitUntil(
      'the phase can end',
      () => post('rotations/fleet/advance', { from: 'widening' }),
      whileAdvancing,
    );
    expect(await fleet().waitUntil('the host has switched', () => read('retiring'))).toBe(old);
    expect([read('present'), read('current')]).toEqual([next, next]);
    expect(await post('rotations/fleet/leave', { leave: ['web'], reason: 'test' })).toMatchObject({
      rotation: { left: ['late', 'web'] },
    });
    const until = new Date(Date.now() + 3_600_000).toISOString();
    expect(await post('rotations/fleet/cut', { until, leave: [] })).toMatchObject({
      rotation: { terms: { narrowBy: until } },
    });
  });

  it('decides about rungs, but does not refuse half of an auth method', async () => {
    await post('hosts', { host: 'api', token: true });
    const rule = { host: 'api', isAccepted: false, reason: 'test' };
    await expect(post('rungs/host-token', rule)).rejects.toThrow('malformed_request');
    await post('rungs/fleet-token', rule);
    expect(await fleet().ask('GET', '/v1/rungs')).toMatchObject({
      exceptions: [{ rung: 'fleet-token', accepted: false }],
    });
    expect(await fleet().metrics()).toContain('\nrollcall_rung_exceptions{rung="fleet-token"} 1\n');
    expect(await post('rungs/fleet-token/clear', rule)).toMatchObject({ accepted: true });
  });

  it('refuses a field under both of its names', async () => {
    await expect(post('hosts', { host: 'both', tokenLifeMs: 60_000, tokenLifetimeMs: 1 })).rejects.toThrow(
      'malformed_request',
    );
    expect(await post('hosts', { host: 'both', tokenLifeMs: 60_000 })).toMatchObject({ life: 1 });
  });

  it('requires the same role on an old path', async () => {
    const { token } = await post<{ token: string }>('operators', { name: 'reader', role: 'viewer' });
    const headers = [['authorization', `Bearer ${token}`]] as const;
    const status = async (asked: Parameters<typeof exchange>[1]) =>
      (await exchange({ port }, asked, fleet().recorder)).status;
    expect(await status({ method: 'GET', path: '/v1/rungs' })).toBe(401);
    expect(await status({ method: 'GET', path: '/v1/rungs', headers })).toBe(200);
    expect(await status({ method: 'POST', path: '/v1/rungs/fleet-token', headers, body: '{}' })).toBe(403);
  });
});
