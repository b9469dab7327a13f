/** `rollcall hub rotate-kek`: replaces the key-encryption key of a stopped hub. */
import type { SettingOptions } from '../../config/config-source.ts';
import { loadHub } from '../../optional-package.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Verb, yesOption } from '../../verb.ts';
import { readStorage, storageOptions } from './hub-backup.ts';

export const rotateKek: Verb = defineVerb<
  SettingOptions & { readonly kms?: string; readonly recoveryKeyFile?: string }
>({
  usage: 'rotate-kek',
  summary: 'Replace the key-encryption key; stop all replicas first',
  examples: ['rollcall hub rotate-kek --config /etc/rollcall/hub.yaml \\', '    --new-kek-file /etc/rollcall/kek.new'],
  options: [
    ...storageOptions,
    {
      flags: '--new-kek-file <file>',
      description: 'where to write the new key, or the key file that an earlier run wrote',
    },
    { flags: '--kms <uri>', description: 'KMS key that wraps the new key, or none (default: as for the old key)' },
    {
      flags: '--recovery-key-file <file>',
      description: 'with a KMS: where to write the offline recovery key (default: keep the current one)',
    },
    yesOption,
  ],
  run: async (context, _args, options) => {
    const file = options['newKekFile'];
    if (typeof file !== 'string') throw usageError('a file for the new key is required', 'Use --new-kek-file FILE.');
    const hub = await loadHub(context.io);
    const storage = await readStorage(context, options);
    const confirm = (existing: string = file) => {
      const question = `${existing} already exists. Anyone who had access to that file may know its key. Use this key?`;
      return context.confirm(question, { yes: options['yes'] === true });
    };
    const { kms, recoveryKeyFile } = options;
    const result = await hub.rotateHubKek(file, { ...storage, kms, recoveryKeyFile }, confirm);
    const { rows, newKekFile, oldCopies } = result;
    const isFirstReplica = storage.database !== undefined && rows !== null;
    const text = [
      ...(result.usedExistingKey ? [`Used the existing key in ${newKekFile}. No new key was created.`] : []),
      rows === null
        ? 'The database already has the new key.'
        : `Verified ${rows} rows and re-encrypted them with the new key.`,
      `The database, the trust record and the checkpoint now need ${newKekFile}.`,
      ...(result.kms === undefined ? [] : [`The new key is wrapped by ${result.kms}.`]),
      ...(result.recoveryKeyFile === undefined
        ? []
        : [`Move the recovery key offline now. It can decrypt every later backup: ${result.recoveryKeyFile}`]),
      'Earlier backups still need the old key, and anyone who has that key can read them.',
      ...oldCopies.map((copy) => `Delete this earlier copy of the database: ${copy}`),
      '',
      ...(isFirstReplica ? ['On every other replica: copy the new key there, and repeat this command.'] : []),
      `Next: store a copy of both keys, give the hub the new key, start the hub, and take a backup.`,
    ];
    return { json: result, text };
  },
});
