/**
 * The `rollcall audit` commands that prove that the audit log is unchanged: `checkpoint`, `export` and `verify`. The
 * log is a hash tree, and an audit checkpoint is the hub's signature over its current size and root hash. Hosts keep
 * checkpoints, and raise an alarm if the log later contradicts them.
 *
 * A restore from a backup can lose records, which also raises that alarm. `sign-reset` and `reset` clear it with an
 * audit reset, a statement signed with the offline hub root key that lets hosts accept the changed log.
 */

import {
  type AuditAlarm,
  type AuditTrust,
  auditAlarms,
  type HostCheckpoint,
  parseTreeHead,
  signAuditReset,
  verifyAuditCheckpoint,
  verifyAuditExport,
} from '@rollcall/core/audit';
import { encodeBase64url } from '@rollcall/core/bytes';
import { RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import {
  describePass,
  parseReport,
  REPORT_MAX_BYTES,
  type VerifiedReport,
  verifyReport,
} from '@rollcall/core/internal/report';
import { parseJson } from '@rollcall/core/json';
import { parseHostId, parseHubRootFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { countOf, printable } from '@rollcall/core/wording';
import { routes } from '@rollcall/protocol';
import { readAuditExport } from '../../hub/read-audit-export.ts';
import { readPlainFile, readPlainText, streamFile } from '../../input/input-file.ts';
import { formatFields, wrap } from '../../output/page.ts';
import { usageError, wholeNumber } from '../../usage-error.ts';
import { type Context, defineVerb } from '../../verb.ts';
import { readHubRootKey, rootKeyOption } from '../keys/hub-key.ts';
import { archive } from './audit-archive.ts';

/** The audit checkpoint and alarm from a host's `rollcall agent status --json`. */
interface HostStatus extends HostCheckpoint {
  readonly alarm: AuditAlarm | undefined;
}

const checkpoint = defineVerb({
  usage: 'checkpoint',
  summary: 'Show the signed record count and root hash of the log',
  examples: ['rollcall audit checkpoint'],
  run: async (context) => {
    const { size, root, checkpoint: signed } = await context.hub().call(routes.auditCheckpoint, { query: {} });
    const head = `${size}.${root}`;
    return {
      json: { size, head, checkpoint: signed },
      text: formatFields(
        [
          ['records', String(size)],
          ['head', head],
          ['hub key', `serial ${signed.hubKey.serial}`],
        ],
        context.view,
      ),
    };
  },
});

const exportLog = defineVerb<{ readonly after?: string }>({
  usage: 'export',
  summary: 'Print the log with its audit checkpoint',
  details: 'The output is always JSON Lines: the audit checkpoint, then one line for each record.',
  examples: ['rollcall audit export > audit.jsonl'],
  options: [{ flags: '--after <seq>', description: 'omit the records up to this sequence number' }],
  run: async (context, _args, options) => {
    let after = wholeNumber('--after', options.after ?? '0', 0);
    const hub = context.hub();
    const readHead = () => hub.call(routes.auditCheckpoint, { query: { after: String(after) } });
    let head = await readHead();
    const { archived = 0 } = head;
    if (after < archived) {
      const fact = `the records up to ${archived} are archived`;
      if (options.after !== undefined) throw usageError(fact, `Omit --after, or use --after ${archived} or more.`);
      context.progress(`note: ${fact}; verify with --archive FILE…, or with --after ${archived}`);
      after = archived;
      head = await readHead();
    }
    for await (const lines of readAuditExport(hub, head, after)) context.io.stdout.write(lines);
    return { json: undefined, text: [] };
  },
});

const verify = defineVerb<{ readonly after?: string; readonly archive?: readonly string[]; readonly report?: string }>({
  usage: 'verify <export> [host-status...]',
  summary: 'Verify an export offline',
  details:
    'Requires --hub-root-file, and does not contact the hub. To check that the hub itself has not rewritten the log, also pass the output of `rollcall agent status --json` from some hosts. Save that output before you export.',
  examples: ['rollcall audit verify audit.jsonl web-1.json --hub-root-file hub-root.json'],
  options: [
    { flags: '--after <seq>', description: 'accept an export that was made with this --after' },
    { flags: '--archive <file...>', description: 'the archives that precede the export, oldest first' },
    { flags: '--report <file>', description: 'also check this output of `rollcall rotation report`' },
  ],
  run: async (context, [file = '', ...statusFiles], options) => {
    const after = wholeNumber('--after', options.after ?? '0', 0);
    const trust = await readTrust(context);
    const hosts: HostStatus[] = [];
    for (const path of statusFiles) hosts.push(await readHostStatus(context, path, trust));
    const archives = (options.archive ?? []).map((path) => streamFile(context, path));
    const saved =
      options.report === undefined
        ? undefined
        : parseReport(await readPlainText(context, options.report, REPORT_MAX_BYTES));
    const onRecord = (line: Uint8Array): void => saved?.selection.addLine(line);
    const { size, root } = await verifyAuditExport(streamFile(context, file), {
      trust,
      after,
      hosts,
      archives,
      onRecord,
    });
    // Fail on a host's alarm even though the export matches. The hub may have shown that host a different log, and then
    // returned to the true one.
    for (const { host, alarm } of hosts) {
      if (alarm !== undefined) throw new RollcallError(`audit_log_${alarm}`, { host });
    }
    const verified = saved && verifyReport(saved, { trustDomain: trust.trustDomain, size });
    // The last record that any host's checkpoint covers.
    const witnessed = hosts.reduce((most, host) => Math.max(most, host.size), 0);
    const byHosts =
      hosts.length === 0
        ? 'The records were not compared with any host’s audit checkpoint, so the hub itself could have rewritten them. To check that, first save `rollcall agent status --json` on a host. Then export again, and pass both files.'
        : `They match the audit checkpoints of ${countOf(hosts.length, 'host')}, up to record ${witnessed}.`;
    return {
      json: {
        after,
        size,
        root: encodeBase64url(root),
        witnessed,
        hosts: hosts.map(({ host }) => host),
        ...(verified && { report: { rotation: verified.report.rotation, laterRecords: verified.later.length } }),
      },
      text: [
        `Verified ${countOf(size - after, 'record')}, signed by the hub of ${trust.trustDomain}.`,
        ...wrap(byHosts, context.view.width),
        ...(verified ? describeReport(verified).flatMap((line) => wrap(printable(line), context.view.width)) : []),
      ],
    };
  },
});

/** Summarizes a verified rotation report, and says if the log has newer records of that rotation. */
function describeReport({ report, later }: VerifiedReport): string[] {
  const newer = `${countOf(later.length, 'newer record')} of this rotation (${[...new Set(later)].join(', ')})`;
  return [
    `The report of ${report.secret} (${report.rotation}) matches the log up to record ${report.lastRecord}.`,
    ...report.legs.map((pass) => `${describePass(pass)}.`),
    ...(later.length === 0 ? [] : [`The report is outdated: the log has ${newer}. Ask for a new report.`]),
  ];
}

const signReset = defineVerb<{ readonly rootKeyFile: string }>({
  usage: 'sign-reset <head>',
  summary: 'Sign an audit reset, which tells hosts to accept lost records',
  details:
    'Signs with the hub root key, and needs no hub or network. Copy the head from `rollcall audit checkpoint`. The clock of this machine must be correct.',
  examples: ['rollcall audit sign-reset HEAD --root-key-file /mnt/offline/root-key'],
  options: [rootKeyOption],
  run: async (context, [head = ''], { rootKeyFile }) => {
    const reset = { ...parseTreeHead(head), signedAtMs: Math.floor(context.io.clock.now()) };
    const signed = signAuditReset(await readHubRootKey(context, rootKeyFile), reset);
    return {
      json: { reset: signed },
      notes: ['Pass this to `rollcall audit reset`. It is not secret.'],
      text: [signed],
    };
  },
});

const reset = defineVerb({
  usage: 'reset <reset>',
  summary: 'Clear the audit alarm on all hosts after a restore',
  details:
    'Pass the output of `rollcall audit sign-reset`. Hosts verify its signature, and then accept the restored log.',
  examples: ['rollcall audit reset RESET'],
  run: async (context, [text = '']) => {
    const answer = await context.hub().call(routes.resetAudit, { body: { reset: text } });
    return { json: answer, text: [`Hosts now follow this log from record ${answer.size}.`] };
  },
});

export const auditTreeVerbs = [checkpoint, exportLog, archive, verify, signReset, reset];

/**
 * Reads the hub's public root key from `--hub-root-file` or `ROLLCALL_HUB_ROOT_FILE`. Throws `usage` without either.
 */
async function readTrust(context: Context): Promise<AuditTrust> {
  const path = context.global.hubRootFile ?? context.io.env['ROLLCALL_HUB_ROOT_FILE'];
  if (path === undefined) throw usageError('no hub-root file specified', 'Pass --hub-root-file FILE.');
  const { trustDomain, root, serial } = parseHubRootFile(await readPlainFile(context, path, limits.configFileMaxBytes));
  return { trustDomain, hubRoot: root, hubKeySerial: serial ?? 0 };
}

/**
 * Reads a saved agent status, and verifies the signature of its audit checkpoint. Throws `audit_checkpoint_invalid` if
 * the file contains no valid checkpoint of this hub.
 */
async function readHostStatus(context: Context, file: string, trust: AuditTrust): Promise<HostStatus> {
  const text = await readPlainText(context, file, limits.configFileMaxBytes);
  try {
    const { host, skewMs, audit } = decode.anyObject(parseJson(text), 'status');
    const { checkpoint: signed, checkedAt, alarm } = decode.anyObject(audit, 'audit');
    return {
      // Accept any serial of the hub key, because a host may have been offline since before that key was rotated.
      ...verifyAuditCheckpoint(signed, { ...trust, hubKeySerial: 0 }),
      host: parseHostId(host),
      // Convert the host's time to the hub's clock, which dates the records.
      checkedAtMs: typeof checkedAt === 'string' ? Date.parse(checkedAt) - Number(skewMs ?? 0) : undefined,
      alarm: decode.field('reason', decode.ifOneOf(auditAlarms))(alarm ?? {}, 'alarm'),
    };
  } catch (cause) {
    const hint =
      'Use the output of `rollcall agent status --json` from a host of this hub that has an audit checkpoint.';
    throw new RollcallError('audit_checkpoint_invalid', { file, hint }, { cause });
  }
}
