/** `rollcall hub prepare` and `rollcall hub export`, for a hub in a container. */
import { limits } from '@rollcall/core/limits';
import type { SettingOptions } from '../../config/config-source.ts';
import { readPlainText } from '../../input/input-file.ts';
import { loadHub } from '../../optional-package.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Verb } from '../../verb.ts';
import { readStorage, storageOptions } from './hub-backup.ts';

const outcomes = {
  unchanged: 'The hub exists already.',
  created: 'Created the hub. Move its root keys to offline storage: see `rollcall hub export --help`.',
  replica_added: 'Prepared another replica of the running hub.',
  trust_record_missing:
    'The database contains a hub, but this directory has no trust record and no replica is running. After the hub starts, run `rollcall hub accept-restore`.',
} as const;

export const prepare: Verb = defineVerb<SettingOptions>({
  usage: 'prepare <host:port>',
  summary: 'Create the hub or a replica, unless it exists',
  details:
    'Intended for an init container. Pass the address that hosts connect to, and the same settings as for `hub start`. Unless you use the Helm chart, first create the key-encryption key: 32 random bytes in base64url.',
  examples: ['rollcall hub prepare hub.example.org:7443 --config /etc/rollcall/hub.yaml'],
  options: [
    ...storageOptions,
    { flags: '--trust-domain <name>', description: 'SPIFFE trust domain of a new hub (default: rollcall.internal)' },
  ],
  run: async (context, [listen], options) => {
    const hub = await loadHub(context.io);
    const { dir, kekFile, trustRecord, database, databasePasswordFile, chartFile } = await readStorage(
      context,
      options,
    );
    const trustDomain = options['trustDomain'] as string | undefined;
    const storage = { dir, kekFile, trustRecord, database, databasePasswordFile };
    const outcome = await hub.prepareHub({
      ...storage,
      listen,
      trustDomain,
      ...(chartFile && { chartFile, tell: context.progress }),
    });
    return { json: { dir, outcome }, text: [outcomes[outcome]] };
  },
});

const files = ['hub-root', 'root-key', 'ca-root', 'kek'] as const;

export const exportFile: Verb = defineVerb<SettingOptions>({
  usage: 'export <name>',
  summary: 'Print the hub-root file or a key, for containers without a shell',
  details:
    'Specify hub-root (the public hub-root file), root-key or ca-root (the keys to keep offline), or kek (the key-encryption key).',
  examples: [
    'rollcall hub export root-key --dir /var/lib/rollcall',
    'rollcall hub export root-key --dir /var/lib/rollcall --delete',
  ],
  options: [
    ...storageOptions,
    {
      flags: '--delete',
      description: 'read your copy from standard input, and delete the key from the hub if the copy matches',
    },
    { flags: '--confirm', description: 'read your copy of kek from standard input, and check it' },
  ],
  run: async (context, [given], options) => {
    const name = files.find((one) => one === given);
    if (name === undefined) throw usageError('unknown file', `Use one of ${files.join(', ')}.`);
    const deletes = options['delete'] === true;
    const confirms = options['confirm'] === true;
    if (confirms && name !== 'kek') throw usageError('--confirm is only for kek', 'For an offline key, use --delete.');
    if (deletes && (name === 'hub-root' || name === 'kek'))
      throw usageError(`the hub needs ${name}`, 'Delete only root-key and ca-root.');
    const hub = await loadHub(context.io);
    const { dir, kekFile } = await readStorage(context, options);
    const copy = deletes || confirms ? await readPlainText(context, '-', limits.secretFileMaxBytes) : undefined;
    const content = await hub.exportHubFile(dir, name, copy, kekFile);
    if (confirms) return { json: { name, confirmed: true }, text: ['Your copy is complete.'] };
    if (deletes)
      return { json: { name, deleted: true }, text: [`Your copy is complete. Deleted ${name} from the hub.`] };
    return { json: { name, content }, text: content.split('\n') };
  },
});
