/** The commands that follow an import. */
import { type Fix, formatFix } from '@rollcall/core/internal/fixes';
import { printable } from '@rollcall/core/wording';
import { type View, wrap } from './page.ts';

/** `setups` are the issuers that may not be ready yet. A secret without hosts has nothing to scan. */
export function formatAfterImport(setups: readonly Fix[], view: View, { hasHosts = true } = {}): string[] {
  const needsFile = setups.some(({ args }) => args.length > 1);
  const setUp = [
    ...wrap(
      `If the issuer is not set up yet, run this as root${needsFile ? ', with a file that contains the login' : ''}:`,
      view.width,
    ),
    ...setups.map((fix) => `  ${printable(formatFix(fix))}  # on ${fix.host}`),
  ];
  const scan = [
    `${setups.length === 0 ? 'Next' : 'Then, on this machine'}, find the programs that have a copy:`,
    `  ${formatFix({ command: 'secret scan', args: [] })}`,
  ];
  return [...(setups.length === 0 ? [] : setUp), ...(hasHosts ? scan : [])];
}
