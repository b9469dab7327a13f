/** `rollcall hub recover-kek`: gets the key-encryption key back after the loss of its KMS key. */
import { printable } from '@rollcall/core/wording';
import { loadHub } from '../../optional-package.ts';
import { defineVerb, type Verb } from '../../verb.ts';

interface RecoverOptions {
  readonly recoveryKeyFile: string;
  readonly newKekFile: string;
  readonly kms?: string;
}

export const recoverKek: Verb = defineVerb<RecoverOptions>({
  usage: 'recover-kek <file>',
  summary: 'Recover the key-encryption key without its KMS',
  details: 'Reads a backup or the old key file, and writes a new key file. Needs no hub, and changes no data.',
  examples: [
    'rollcall hub recover-kek monday.backup --new-kek-file /etc/rollcall/kek \\',
    '    --recovery-key-file /mnt/offline/recovery-key',
  ],
  options: [
    { flags: '--recovery-key-file <file>', description: 'the offline recovery key', required: true },
    { flags: '--new-kek-file <file>', description: 'where to write the key file', required: true },
    { flags: '--kms <uri>', description: 'KMS key that encrypts the new key file (default: none)' },
  ],
  run: async (context, [file = ''], { recoveryKeyFile, newKekFile, kms }) => {
    const hub = await loadHub(context.io);
    const result = await hub.recoverHubKek(file, { recoveryKeyFile, newKekFile, kms });
    const text = [
      `Wrote ${printable(result.newKekFile)}.`,
      result.kms === null ? 'The file contains the key itself.' : `The key is wrapped by ${printable(result.kms)}.`,
      'Next: take the recovery key offline, and give the hub the new file.',
      'Then start the hub, or run `rollcall hub restore`.',
    ];
    return { json: result, text };
  },
});
