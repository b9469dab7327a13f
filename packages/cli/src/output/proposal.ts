/** A proposed fleet file, with its open decisions and the next commands as comments. */
import { formatFix } from '@rollcall/core/internal/fixes';
import { printable } from '@rollcall/core/wording';
import { END_LINE, writeSecretEntry } from '@rollcall/protocol/internal/fleet-file';
import type { Entry, Proposal } from '../proposal/propose.ts';
import { wrap } from './page.ts';
import { setupFix } from './setup-fix.ts';

const WIDTH = 96;

export function formatProposal({ entries, settings }: Proposal, envFile: string): string[] {
  const ready = entries.filter(({ isLeftOut }) => !isLeftOut);
  const weak = ready.some(({ isWeak }) => isWeak) ? ['--weak'] : [];
  const commands = [
    ...ready
      .map((entry) => setupFix(entry, envFile))
      .flatMap((fix) => (fix.host ? `${formatFix(fix)}    # on ${fix.host}` : [])),
    formatFix({ command: 'apply', args: ['--file', 'fleet.yaml', '--env-file', envFile, ...weak] }),
    formatFix({ command: 'secret scan', args: [] }),
  ];
  return [
    '# Review this proposal, and save it as fleet.yaml. Then run:',
    ...commands.map((command) => `#   ${printable(command)}`),
    ...comment(
      'A fixed secret is delivered and searched for, but never rotated. You can decide later, and apply again. A scheduled rotation waits for you before its last step, unless its policy has `unattended: true`.',
    ),
    'version: 1',
    'secrets:',
    ...entries.flatMap((entry) => [...formatEntry(entry).map((line) => `  ${line}`), '']),
    ...comment(settings.length === 0 ? '' : `Not taken for secrets: ${settings.join(', ')}`),
    END_LINE,
  ];
}

function formatEntry({ name, secret, comment: text, isLeftOut, isWeak }: Entry): string[] {
  const lines = writeSecretEntry(name, secret).split('\n');
  if (isLeftOut) return [...comment(`Left out. ${text}`), ...lines.map((line) => `# ${line}`)];
  return [...comment(isWeak ? `${text} Its import needs --weak.` : text), ...lines];
}

function comment(text: string): string[] {
  return text === '' ? [] : wrap(text, WIDTH).map((line) => `# ${line}`);
}
