/** Formats what a scan shows about leaked versions: how to replace their copies, and which ones it could not search for. */
import { formatCommand, shellWord } from '@rollcall/core/internal/fixes';
import { limits } from '@rollcall/core/limits';
import { printable } from '@rollcall/core/wording';
import type { ScanAnswer } from '@rollcall/protocol';
import { formatNames, indented, type View } from './page.ts';

type Copy = ScanAnswer['hosts'][number]['copies'][number];

const REASONS: Readonly<Record<NonNullable<ScanAnswer['unsearchable']>[number]['reason'], string>> = {
  too_short: `it has fewer than ${limits.importedTokenMinCharacters} characters`,
  no_fingerprint: 'the hub has no fingerprint of it',
};

/** Hosts choose the names of readers, so only an ordinary name becomes part of a command. */
const SERVICE_UNIT = /^\w[\w.:@-]*\.service$/;

/** Returns the steps that replace these copies of leaked versions. `service connect` needs a value that the agent has. */
export function formatLeakSteps(secret: string, found: readonly { host: string; copy: Copy }[], view: View): string[] {
  if (found.length === 0) return [];
  const step = (text: string) => indented(text, view, 0);
  const restarts = [...Map.groupBy(found, ({ host }) => host)].flatMap(([host, copies]) => {
    const readers = copies.flatMap(({ copy }) => copy.readers ?? []).map(({ name }) => name);
    const units = [...new Set(readers.filter((name) => SERVICE_UNIT.test(name)))].map(shellWord);
    if (units.length === 0) return [];
    return [`  On ${printable(host)}: systemctl daemon-reload && systemctl try-restart ${units.join(' ')}`];
  });
  return [
    ...step(
      'A server that has a leaked version may still let the attacker in. Rollcall has destroyed that version and cannot replace its copies, so you must replace them yourself.',
    ).map(view.style.bad),
    ...step('1. As root on each of these hosts, print the current version:'),
    `  ${formatCommand('run', '--secret', `CURRENT=${secret}`, '--', 'sh', '-c', 'env | grep ^CURRENT')}`,
    ...step(
      '2. In each location that is marked as leaked, replace the old secret with that value. For a process, edit the file or command that gave it the secret.',
    ),
    ...step(`3. Restart the programs that have the old secret${restarts.length === 0 ? '.' : ':'}`),
    ...restarts,
    ...step('4. Scan again, and connect the programs as that scan says:'),
    `  ${formatCommand('secret scan', secret)}`,
    ...step('Also fix the image or backup that the copy came from.'),
    '',
  ];
}

/** Returns a paragraph for each leaked version that the scan could not search for, and one for the hosts that did not. */
export function formatUnsearchedLeaks({ secret, unsearchable = [], hosts }: ScanAnswer, view: View): string[] {
  const name = printable(secret);
  const lacking = hosts.filter(({ unsearchedLeaks, isPending }) => unsearchedLeaks !== undefined && !isPending);
  const notes = [
    ...unsearchable.map(
      ({ version, reason }) =>
        `The leaked version ${version} of ${name} cannot be searched for, because ${REASONS[reason] ?? printable(reason)}. Check old images and backups for it yourself.`,
    ),
    ...(lacking.length === 0
      ? []
      : [
          `These hosts did not search for every leaked version of ${name}: ${formatNames(lacking.map(({ host }) => host))}. An agent needs release 0.7.0 or later for that, and searches for at most ${limits.fingerprintsPerHost} leaked versions.`,
        ]),
  ];
  return notes.flatMap((note) => ['', ...indented(note, view, 0).map(view.style.warn)]);
}
