/** Today's hub and agent continue a fleet of an earlier release. `record-declared.ts` says what the archives contain. */
import { globSync } from 'node:fs';
import type { SecretRow } from '@rollcall/protocol';
import { describe, expect, it, onTestFinished } from 'vitest';
import { queryOnce } from '../../../examples/database/servers.ts';
import { hasKubernetes, startCluster } from '../harness/kubernetes.ts';
import { findPostgres } from '../harness/postgres-server.ts';
import { releasesSince } from '../harness/previous-release.ts';
import { owner } from './archive.ts';
import { type DeclaredFacts, declaredArchiveOf, FIRST_LOGIN, SECRETS, startDatabase } from './declared.ts';
import { sampleReleases } from './sample-releases.ts';
import { Unpacked } from './unpack.ts';

const recorded = releasesSince('0.4.0');

describe.each(sampleReleases(recorded, 0))('a declared fleet of $name', ({ commit }) => {
  const unpack = (): [Unpacked, DeclaredFacts] => {
    const at = new Unpacked(commit, declaredArchiveOf(commit));
    return [at, JSON.parse(at.read('facts.json'))];
  };

  it('still matches its fleet file, and keeps its policies, dependents and reports', async () => {
    const [at, { answers }] = unpack();
    await at.startHub();
    for (const [path, answer] of Object.entries(answers)) expect(await at.ask(path), path).toMatchObject(answer);
    for (const file of ['fleet.yaml', 'exported.yaml']) {
      const applied = JSON.parse(await at.run('apply', '--file', at.path(file), '--prune', '--yes', '--json'));
      expect(applied, file).toMatchObject({ changes: [], kept: [] });
    }

    const today = at.write('today.jsonl', await at.run('audit', 'export'));
    const verify = (log: string, report: string) =>
      ['audit', 'verify', log, '--hub-root-file', at.path('hub/hub-root.json'), '--report', report] as const;
    await at.run(...verify(at.path('audit.jsonl'), at.path('report.json')));
    await at.run(...verify(today, at.path('report.html')));
    const changed = at.write('changed.html', at.read('report.html').replace('shop-api', 'shop-app'));
    const refused = at.start(verify(today, changed));
    expect([(await refused.ended).code, refused.stderr()]).toEqual([
      1,
      expect.stringContaining('audit_report_differs'),
    ]);

    const stores = async () => (await at.ask<SecretRow>('/v1/secrets/api')).dependents?.filter(isStore);
    expect(await stores()).toMatchObject([{ health: 'orphaned' }]);
    await at.ask('/v1/secrets/api/retire-dependents', { dependents: ['gone/ci'], reason: 'unused' });
    expect((await stores()) ?? []).toEqual([]);
  });

  // Skipped where PostgreSQL 15 or Kubernetes is not installed.
  it.skipIf(findPostgres(15) === undefined || !hasKubernetes)(
    'returns to the original login, and rotates its adopted Secret',
    { timeout: 360_000 },
    async () => {
      const [at, { place, secret }] = unpack();
      const database = await startDatabase();
      onTestFinished(database.stop);
      const cluster = await startCluster();
      onTestFinished(cluster.close);
      await database.psql(at.read('database.sql'));
      await cluster.api('POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });
      await cluster.api('POST', SECRETS, secret);
      for (const file of globSync(['ops.yaml', 'ops/tokenFiles.json'], { cwd: at.dir })) {
        const text = at.read(file).replaceAll(place.dir, at.dir).replaceAll(place.log, database.log);
        at.write(file, text.replaceAll(`:${place.owner}`, `:${owner}`));
      }
      const second = at.read('app-db/url');
      expect(await Promise.all([FIRST_LOGIN, second].map(userOf))).toEqual([undefined, 'app_a']);

      await at.startHub();
      expect(await at.rotation('app-db')).toMatchObject({ id: expect.stringMatching(/-back$/), phase: 'planned' });
      at.env['KUBECONFIG'] = cluster.kubeconfig;
      at.start(['agent', 'start', '--config', at.path('ops.yaml'), '--hub', at.hubUrl]);
      await at.ask('/v1/rotations', { secret: 'shop-api' });
      await Promise.all([at.finishRotation('app-db'), at.finishRotation('shop-api')]);

      const logins = [FIRST_LOGIN, second, at.read('app-db/url')];
      expect(await Promise.all(logins.map(userOf))).toEqual([undefined, undefined, 'app']);
      const { data } = await cluster.api<DeclaredFacts['secret']>('GET', `${SECRETS}/api`);
      expect(data).toEqual({ ...secret.data, API_TOKEN: expect.not.stringContaining(secret.data['API_TOKEN'] ?? '') });
      expect(atob(data['API_TOKEN'] ?? '')).toMatch(/^rcf_/);
      expect(await at.rotation('shop-api')).toMatchObject({ to: 3, excluded: [] });
      expect(await at.host('ops')).toMatchObject({ incarnation: 1, flags: [] });
    },
  );
});

function isStore({ kind }: { readonly kind: string }): boolean {
  return kind === 'store';
}

/** `undefined` if the server refuses the login. */
async function userOf(url: string): Promise<string | undefined> {
  const query = 'select session_user as name, count(*) from app.orders';
  const rows = await queryOnce<{ name: string }>(url, query).catch((error: unknown) => {
    if (String((error as { code?: string }).code).startsWith('28')) return [];
    throw error;
  });
  return rows[0]?.name;
}
