/** `rollcall audit archive`: moves old records to a file. The hub deletes them only after the file has been verified. */
import { verifyAuditExport } from '@rollcall/core/audit';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { parseHubRootFile } from '@rollcall/core/keys';
import { isStandardInput } from '@rollcall/core/text';
import { countOf, printable } from '@rollcall/core/wording';
import { type AuditArchivePlan, routes } from '@rollcall/protocol';
import { readAuditExport } from '../../hub/read-audit-export.ts';
import { streamFile } from '../../input/input-file.ts';
import { pastOption } from '../../input/time-option.ts';
import type { NewFile } from '../../ports.ts';
import { usageError, wholeNumber } from '../../usage-error.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';

export const archive: Verb = defineVerb<{ readonly before?: string; readonly after?: string }>({
  usage: 'archive <file>',
  summary: 'Move old records from the hub to a new file',
  details:
    'Continues where the last archive ended. The hub deletes the records after this command has verified the file.',
  examples: ['rollcall audit archive audit-2027-01.jsonl --before 90d'],
  options: [
    {
      flags: '--before <time>',
      description: 'archive records that are older than this time or duration (default: 90d)',
    },
    {
      flags: '--after <seq>',
      description: 'if the log has a gap: start after this sequence number, and leave earlier records in the hub',
    },
  ],
  run: async (context, [file = ''], options) => {
    if (isStandardInput(file)) throw usageError('an archive must be a file', 'Pass the path of a new file.');
    const hub = context.hub();
    const skip = wholeNumber('--after', options.after ?? '0', 0);
    const before = await pastOption('--before', options.before ?? '90d', context.hubTimeMs);
    const plan = await hub.call(routes.planAuditArchive, { body: { before, after: skip } });
    const { after, size, root } = plan;
    const records = size - after;
    if (records > 0) {
      await writeVerified(context, file, plan);
      context.progress(`Wrote and verified ${printable(file)}. Keep it, even if the next step fails.`);
    }
    // Also without new records, because this completes an interrupted run.
    for (let remaining = 1; remaining > 0; )
      ({ remaining } = await hub.call(routes.confirmAuditArchive, { body: { after, size, root } }));
    const text =
      records === 0
        ? 'No record is old enough, so no file was written.'
        : `Moved ${countOf(records, 'record')} (${after + 1} to ${size}) from the hub to the file.`;
    return { json: { file: records === 0 ? null : file, records, after, size, root }, text: [text] };
  },
});

/** Leaves no file if it fails. */
async function writeVerified(context: Context, file: string, plan: AuditArchivePlan): Promise<void> {
  const hub = context.hub();
  const { trustDomain, root } = parseHubRootFile(JSON.stringify((await hub.call(routes.hubStatus)).hubRoot));
  const expected = { trust: { trustDomain, hubRoot: root, hubKeySerial: 0 }, after: plan.after, hosts: [] };
  let created: NewFile | undefined;
  try {
    created = await context.io.files.create(file);
    await created.write(readAuditExport(hub, plan, plan.after));
    await verifyAuditExport(streamFile(context, file), expected);
  } catch (cause) {
    await created?.remove();
    if (isRollcallError(cause)) throw cause;
    const hint = 'Nothing was deleted. Choose a file that does not exist, on a disk with enough space.';
    throw new RollcallError(
      'file_unwritable',
      { file, reason: (cause as { code?: string }).code ?? '', hint },
      { cause },
    );
  }
}
