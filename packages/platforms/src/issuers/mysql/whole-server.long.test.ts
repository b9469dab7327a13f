import { it } from 'vitest';
import { deployMysql, topologies } from '../../../../../tests/contracts/deployments/mysql.ts';
import { hasClients } from '../../../../../tests/contracts/deployments/mysql-state.ts';
import { wholeServerContract } from '../../../../../tests/contracts/whole-server.ts';
import { hasMysql } from '../../../../../tests/e2e/harness/mysql-server.ts';
import { sweepsAll } from '../../../../../tests/e2e/harness/sweep.ts';

const SAMPLE = ['mariadb, 2 in logins: a partial replica', 'mysql, 1 in logins: stored objects'];

for (const flavor of ['mariadb', 'mysql'] as const)
  for (const logins of [['app'], ['app', 'app_b']])
    for (const [title, topology] of Object.entries(topologies)) {
      const name = `${flavor}, ${logins.length} in logins: ${title}`;
      if (!sweepsAll && !SAMPLE.includes(name)) continue;
      // Skipped where this server or its clients are not installed.
      it.skipIf(!hasMysql(flavor) || !hasClients(flavor))(name, { timeout: 900_000 }, async () =>
        wholeServerContract(await deployMysql(flavor, logins, topology)),
      );
    }
