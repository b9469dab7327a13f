/** The hub loses two rotations of real PostgreSQL logins, and its trust record, so it takes a dead password for current. */
import { globSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Database, queryOnce, startDatabase } from '../../../examples/database/servers.ts';
import { succeed } from '../harness/operations.ts';
import { useFleet } from '../harness/use-fleet.ts';
import { addIssuerHost, hasPostgres, hubFlags, IssuedSecret } from './issued-secret.ts';

const names = ['adopted', 'overwritten'];

// Runs only where PostgreSQL is installed.
describe.runIf(hasPostgres)('issued credentials after a restore from only a backup', { timeout: 180_000 }, () => {
  const fleet = useFleet({ hubFlags });
  let database: Database;
  const works = (url: string) => queryOnce(url, 'select 1').then(Boolean, () => false);

  async function rotate(secret: IssuedSecret): Promise<void> {
    await secret.start();
    await secret.advance('observe');
    await secret.reach('done');
  }

  beforeAll(async () => {
    database = await startDatabase();
    const issuers = names.map((secret) => ({
      secret,
      ...database.settings,
      owner: secret,
      logins: [`${secret}_a`, `${secret}_b`],
    }));
    (await addIssuerHost(fleet(), issuers))();
    const secrets: IssuedSecret[] = [];
    for (const name of names)
      secrets.push(await new IssuedSecret(fleet(), name).import(await database.addLogin(name, `${name}_a`)));
    const dir = dirname(fleet().files.database);
    const backup = join(fleet().dir, 'night.backup');
    await Promise.all(secrets.map(rotate));
    await succeed(fleet(), 'hub', 'backup', backup, '--dir', dir);
    await Promise.all(secrets.map((secret) => rotate(secret).then(() => rotate(secret))));
    await fleet().hub().kill('SIGKILL');
    for (const file of globSync([`${fleet().files.database}*`, join(dir, 'trust-record.json*')])) rmSync(file);
    await succeed(fleet(), 'hub', 'restore', backup, '--dir', dir);
    await fleet().startHub();
    await succeed(fleet(), 'hub', 'accept-restore', '--yes');
  }, 300_000);
  afterAll(() => database?.stop());

  it.each(names)('keeps a working login on the host, and leaves only that one: %s', async (name) => {
    const secret = new IssuedSecret(fleet(), name);
    const lost = secret.read('url');
    await secret.problem('lost by the hub: version 4');
    expect((await fleet().rollcall('status')).stdout.replaceAll(/\s+/g, ' ')).toContain(
      `rollcall secret adopt ${name}`,
    );
    if (name === 'adopted') {
      await secret.until('the host has returned its login', async () => (await secret.show()).isMajorityAhead);
      await succeed(fleet(), 'secret', 'adopt', name, '--yes');
      await secret.until('nothing is unknown', async () => (await secret.show()).issuer?.problem === undefined);
    }
    const sent = new Set([lost]);
    await secret.start({ overwrite: name === 'overwritten' });
    await secret.until('observe', async () => {
      sent.add(secret.read('url'));
      // The agent can prove its switch before it has written the file.
      return (await secret.status()).rotation.phase === 'observe' && sent.size > 1;
    });
    sent.add(secret.read('url'));
    expect(await Promise.all([...sent].map(works))).toEqual([true, true]);
    // The last login of this test must use the new password, or it counts as a forgotten caller.
    await works(secret.read('url'));
    await secret.advance('observe');
    await secret.reach('done');
    expect([await works(lost), await works(secret.read('url'))]).toEqual([false, true]);
    expect((await secret.show()).issuer?.problem).toBeUndefined();
  });
});
