/**
 * `rollcall hub backup` and `rollcall hub restore`. They access the hub's database directly, and locate it with the
 * same settings as `hub start`.
 *
 * A restore can recover changes made after the backup from the checkpoint, the hub's automatic copy of its database. It
 * learns what was lost from the trust record, a file outside the database that records changes such as evictions.
 */
import { countOf, formatClock } from '@rollcall/core/wording';
import { hubConfigTable, readHubConfig } from '@rollcall/protocol';
import { readSettings, type SettingOptions, settingOptions } from '../../config/config-source.ts';
import { loadHub } from '../../optional-package.ts';
import { formatFields, formatNames, type View, wrap } from '../../output/page.ts';
import type { HubPackage } from '../../ports.ts';
import { withHubConfig } from '../../setup/hub-config.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';

const { dir, kekFile, database, databasePasswordFile, trustRecord } = hubConfigTable;
/** The flags that locate the hub's data directory, key-encryption key, database and trust record. */
export const storageOptions = settingOptions({ dir, kekFile, database, databasePasswordFile, trustRecord });

export const backup: Verb = defineVerb<SettingOptions>({
  usage: 'backup <file>',
  summary: 'Write an encrypted backup of the database; the hub may be running',
  details: 'Use - as the file to write the backup to standard output.',
  examples: ['rollcall hub backup monday.backup --config /etc/rollcall/hub.yaml'],
  options: storageOptions,
  run: async (context, [file = ''], options) => {
    const isPiped = file === '-';
    if (isPiped && (context.io.stdout.isTerminal || context.io.isOutputCombined || context.global.json))
      throw usageError(
        'the backup cannot be written to a terminal, or mixed with other output',
        'Redirect standard output to a file, without --json or 2>&1. Use `kubectl exec` without `-t`.',
      );
    const hub = await loadHub(context.io);
    const result = await hub.backUpHub(file, await readStorage(context, options));
    const text = [
      isPiped
        ? `Wrote a verified backup of ${result.rows} rows. Your copy must have ${result.bytes} bytes.`
        : `Wrote and verified ${result.file} (${result.rows} rows, ${Math.ceil(result.bytes / 1_024)} KiB).`,
      result.kms === undefined
        ? `To restore it, you also need the key-encryption key ${result.kekFile}.`
        : `To restore it, you need the recovery key, or ${result.kekFile} and its KMS.`,
    ];
    return isPiped ? { json: undefined, notes: text, text: [] } : { json: result, text };
  },
});

export const restore: Verb = defineVerb<SettingOptions>({
  usage: 'restore <file>',
  summary: 'Restore a backup into an empty database; stop the hub first',
  details: 'Use - as the file to read the backup from standard input.',
  examples: ['rollcall hub restore monday.backup --config /etc/rollcall/hub.yaml'],
  options: [
    ...storageOptions,
    {
      flags: '--backup-only',
      description: 'do not recover later changes from the checkpoint, the hub’s automatic copy of its database',
    },
  ],
  run: async (context, [file = ''], options) => {
    if (file === '-' && context.io.stdin.isTerminal)
      throw usageError(
        'standard input is a terminal',
        'Redirect standard input from the backup file. Use `kubectl exec` with `-i` and without `-t`.',
      );
    const hub = await loadHub(context.io);
    const backupOnly = options['backupOnly'] === true;
    const storage = await readStorage(context, options);
    const result = await hub.restoreHub(file, { ...storage, backupOnly });
    const { view } = context;
    const text = [
      `Restored the backup of ${formatClock(result.backupAt)}.`,
      ...formatRecovered(result, view),
      ...listLosses(result).flatMap((loss) => ['', ...wrap(loss, view.width).map((line) => view.style.warn(line))]),
      '',
      storage.chartFile
        ? 'Next: once the pod is ready, run `rollcall hub accept-restore`.'
        : 'Next: start the hub, then run `rollcall hub accept-restore`.',
    ];
    return { json: result, text };
  },
});

/**
 * Returns the hub's settings from flags, the environment and its configuration file. Throws `usage` if they specify no
 * data directory.
 */
export async function readStorage(context: Context, options: SettingOptions) {
  const config = await readSettings(context, await withHubConfig(context.io, options), readHubConfig);
  if (config.dir === undefined) throw usageError('the data directory is required', 'Use --config FILE or --dir DIR.');
  return { ...config, dir: config.dir };
}

type Restored = Awaited<ReturnType<HubPackage['restoreHub']>>;

const whyUnused = {
  missing: 'it does not exist',
  not_newer: 'it is not newer than the backup. The hub writes a checkpoint up to a minute after each change',
} as const;

/** Lists the changes that were recovered from the checkpoint, or says why the checkpoint was not used. */
function formatRecovered({ checkpointAt, unusedCheckpoint: unused, recovered }: Restored, view: View): string[] {
  if (unused)
    return wrap(`The checkpoint ${unused.file} was not used, because ${whyUnused[unused.because]}.`, view.width);
  if (checkpointAt === null) return [];
  const fields = [...Map.groupBy(recovered, ({ action }) => action)].map(
    ([action, records]) => [action, formatNames([...new Set(records.map(({ target }) => target))])] as const,
  );
  return [
    `Recovered these later changes from the checkpoint of ${formatClock(checkpointAt)}:`,
    ...formatFields(fields, view),
  ];
}

/** Returns a warning for each kind of data that the restore has lost. `lost` is null without a usable trust record. */
function listLosses({ lost, lostAuditRecords }: Restored): string[] {
  const losses = lostAuditRecords === 0 ? [] : [`The audit log is missing ${countOf(lostAuditRecords, 'record')}.`];
  const advice =
    'Hosts that joined since the backup must join again with a join token. Check `rollcall auth-method list`.';
  if (lost === null) {
    return [
      ...losses,
      `The trust record, which preserves evictions across a restore, is missing or unreadable. The hub accepts hosts that you evicted after the backup, until another host reports those evictions to it. ${advice}`,
      'Revoked operator tokens are valid again. Check `rollcall operator list`.',
    ];
  }
  if (lost.changes > 0)
    losses.push(
      `Some changes made after the backup are lost. Evicted hosts and removed operators remain locked out. ${advice}`,
    );
  if (lost.versions.length > 0) losses.push(`The hub cannot verify these lost secrets: ${formatNames(lost.versions)}.`);
  return losses;
}
