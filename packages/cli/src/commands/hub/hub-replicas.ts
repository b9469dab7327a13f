/** `rollcall hub migrate-database` and `rollcall hub add-replica`: the steps from one hub on SQLite to several replicas. */
import type { SettingOptions } from '../../config/config-source.ts';
import { loadHub } from '../../optional-package.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';
import { readStorage, storageOptions } from './hub-backup.ts';

export const migrateDatabase: Verb = defineVerb<SettingOptions>({
  usage: 'migrate-database',
  summary: 'Move the data from SQLite to PostgreSQL; stop the hub first',
  examples: ['rollcall hub migrate-database --config /etc/rollcall/hub.yaml'],
  options: storageOptions,
  run: async (context, _args, options) => {
    const hub = await loadHub(context.io);
    const result = await hub.migrateHubDatabase(await readPostgresStorage(context, options));
    const text = [
      `Copied and verified the data in ${result.database}.`,
      `The SQLite file is now ${result.formerFile}. Delete it after your next backup.`,
      'Next: start the hub with this database.',
    ];
    return { json: result, text };
  },
});

export const addReplica: Verb = defineVerb<SettingOptions>({
  usage: 'add-replica',
  summary: 'Prepare this machine as another replica of a hub on PostgreSQL',
  examples: ['rollcall hub add-replica --config /etc/rollcall/hub.yaml'],
  options: storageOptions,
  run: async (context, _args, options) => {
    const hub = await loadHub(context.io);
    const result = await hub.addHubReplica(await readPostgresStorage(context, options));
    return { json: result, text: [`Prepared a replica in ${result.dir}.`, 'Next: start the hub on this machine.'] };
  },
});

async function readPostgresStorage(context: Context, options: SettingOptions) {
  const { database, ...storage } = await readStorage(context, options);
  if (database === undefined)
    throw usageError(
      'a PostgreSQL database is required',
      'Pass --database URL, or set `database:` in the configuration file.',
    );
  return { ...storage, database };
}
