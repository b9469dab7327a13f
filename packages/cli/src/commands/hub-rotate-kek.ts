/** `rollcall hub rotate-kek`: replaces the key-encryption key of a stopped hub. */
import type { SettingOptions } from '../config-source.ts';
import { loadHub } from '../optional-package.ts';
import { usageError } from '../usage-error.ts';
import { defineVerb, type Verb, yesOption } from '../verb.ts';
import { readStorage, storageOptions } from './hub-backup.ts';

export const rotateKek: Verb = defineVerb<SettingOptions>({
  usage: 'rotate-kek',
  summary: 'Replace the key-encryption key; stop all replicas first',
  examples: ['rollcall hub rotate-kek --config /etc/rollcall/hub.yaml \\', '    --new-kek-file /etc/rollcall/kek.new'],
  options: [
    ...storageOptions,
    { flags: '--new-kek-file <file>', description: 'where to write the new key, or the file from an earlier run' },
    yesOption,
  ],
  run: async (context, _args, options) => {
    const file = options['newKekFile'];
    if (typeof file !== 'string') throw usageError('a file for the new key is required', 'Use --new-kek-file FILE.');
    const hub = await loadHub(context.io);
    const storage = await readStorage(context, options);
    const question = `${file} already exists. Anyone who had access to that file may know its key. Use this key?`;
    const confirm = () => context.confirm(question, { yes: options['yes'] === true });
    const result = await hub.rotateHubKek(file, storage, confirm);
    const { rows, newKekFile, oldCopies } = result;
    const isFirstReplica = storage.database !== undefined && rows !== null;
    const text = [
      ...(result.usedExistingKey ? [`Used the existing key in ${newKekFile}. No new key was created.`] : []),
      rows === null ? 'The database already has the new key.' : `Verified ${rows} rows and moved them to the new key.`,
      `The database, the trust record and the checkpoint now need ${newKekFile}.`,
      'Earlier backups still need the old key, and anyone who has that key can read them.',
      ...oldCopies.map((copy) => `Delete this earlier copy of the database: ${copy}`),
      '',
      ...(isFirstReplica ? ['On every other replica: copy the new key there, and repeat this command.'] : []),
      `Next: store a copy of both keys, give the hub the new key, start the hub, and take a backup.`,
    ];
    return { json: result, text };
  },
});
