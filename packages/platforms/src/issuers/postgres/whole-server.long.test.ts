import { chmodSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseCredential } from '@rollcall/core/internal/credentials';
import { describe, expect, it, onTestFinished } from 'vitest';
import { deployPostgres } from '../../../../../tests/contracts/deployments/postgres.ts';
import { openIssuer } from '../../../../../tests/contracts/issuer.ts';
import { type Deployment, type Finding, wholeServerContract } from '../../../../../tests/contracts/whole-server.ts';
import { root } from '../../../../../tests/e2e/harness/child.ts';
import { hasPgBouncer } from '../../../../../tests/e2e/harness/pgbouncer.ts';
import { findPostgres, type PostgresVersion } from '../../../../../tests/e2e/harness/postgres-server.ts';
import { firstOf, sweepsAll } from '../../../../../tests/e2e/harness/sweep.ts';
import { runTool } from '../../../../../tests/e2e/harness/tool.ts';

type Shop = Awaited<ReturnType<typeof deployPostgres>>;

const statementFor = (says: RegExp, shop: Shop): Finding => ({
  says,
  remedy: (text) => shop.administer(text.split('`')[1] ?? 'no statement'),
});
const ownQueries = (shop: Shop) => statementFor(/cannot see their own queries/, shop);
const usual = (shop: Shop): Deployment => ({ ...shop, findings: [ownQueries(shop)] });

const pooled = (shop: Shop, ...findings: Finding[]): Deployment => ({
  ...shop,
  findings: [...findings, ownQueries(shop), { says: /cannot disconnect individual clients/ }],
  afterLeak: {
    says: /it still has clients logged in as app/,
    async remedy(text) {
      for (const command of text.match(/(?:KILL|RESUME) "\w+"/g) ?? []) await shop.pooler?.run(command);
    },
  },
});

async function removeFromAuthFile({ pooler }: Shop): Promise<void> {
  pooler?.writeAuthFile([]);
  await pooler?.restart();
}

const topologies: Record<string, (version: PostgresVersion) => Promise<Deployment>> = {
  'a pooler whose query ignores expiry': async (version) =>
    pooled(await deployPostgres(version, { pooler: { ignoresExpiry: true } })),
  'a pooler with the password in its file': async (version) => {
    const shop = await deployPostgres(version, { pooler: { authFile: ['app'] } });
    return pooled(shop, { says: /has app in its own list/, remedy: () => removeFromAuthFile(shop) });
  },
  'a standby': async (version) => usual(await deployPostgres(version, { replica: 'standby' })),
  'a subscriber of one table': async (version) => usual(await deployPostgres(version, { replica: 'subscriber' })),
  'a managed server': async (version) => usual(await deployPostgres(version, { admin: 'manager' })),
  'the superuser of the official image': async (version) => {
    const shop = await deployPostgres(version, { owner: 'postgres' });
    return {
      ...shop,
      findings: [statementFor(/only a superuser can change it/, shop), { says: /act as a superuser too/ }],
    };
  },
};

const cases = ([18, 15] as const).flatMap((version) =>
  Object.entries(topologies).map(([name, deploy]) => ({ version, name, deploy })),
);

// Skipped where these versions or PgBouncer are not installed.
describe.skipIf(!findPostgres(15) || !findPostgres(18) || !hasPgBouncer)('PostgreSQL', { timeout: 600_000 }, () => {
  it.each(firstOf(cases))('$version stays as it was: $name', async ({ version, deploy }) => {
    await wholeServerContract(await deploy(version));
  });

  it('does not call a password disabled while a pooler accepts it', async () => {
    const shop = await deployPostgres(15, { pooler: { authFile: ['app'] } });
    const current = parseCredential(shop.url);
    const withConsole = await openIssuer(shop.settings());
    const without = await openIssuer({ ...shop.settings(), pgbouncer: [] });
    const ending = { keep: [], isUrgent: false };
    for (const { changes } of [without, withConsole])
      await expect
        .poll(() => changes?.disable(current, ending).catch(String), { timeout: 60_000 })
        .toMatch(`:${shop.pooler?.port} still accepts the password`);
    await removeFromAuthFile(shop);
    for (const { changes } of [without, withConsole]) await changes?.disable(current, ending);
  });

  if (!sweepsAll) return;

  it('15.8 gives tables to the second login, which the plan says, until it is updated', async () => {
    const old = join(root, '.bootstrap/servers/postgresql-15.8');
    const install = ['create', '-qy', '-p', old, '-c', 'conda-forge', 'postgresql=15.8'];
    const { code, stderr } = await runTool('micromamba', install, {
      env: process.env as Record<string, string>,
      withinMs: 300_000,
    });
    expect(code, stderr).toBe(0);
    const dir = mkdtempSync(join(tmpdir(), 'rollcall-programs-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    chmodSync(dir, 0o755);
    const programs = join(dir, 'bin');
    symlinkSync(join(old, 'bin'), programs);
    const ignoring = await deployPostgres(15, { programs });
    const heeding = await deployPostgres(15, { programs });
    const says = /DISCARD ALL.*latest minor release/;
    await expect(wholeServerContract({ ...ignoring, findings: [{ says }, ownQueries(ignoring)] })).rejects.toThrow(
      'permission denied for schema shop',
    );
    const remedy = () => {
      rmSync(programs);
      symlinkSync(findPostgres(15) ?? '', programs);
      return heeding.restart();
    };
    await wholeServerContract({ ...heeding, findings: [{ says, remedy }, ownQueries(heeding)] });
  });
});
