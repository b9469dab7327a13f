/** Warns before a value that programs may need in its present form becomes `rcf_…`. */

import { citeCommand } from '../remedies/fix.ts';
import type { FormatRisk } from '../secret-kinds/next-value.ts';

export function adviseFormat(secret: string, risk: FormatRisk): string {
  const next = 'but generated versions consist of `rcf_` followed by 48 characters.';
  return risk === 'hex'
    ? `${secret} is hexadecimal, ${next} A program that decodes the value would fail. To keep generating hexadecimal values: ${citeCommand('secret declare', secret, '--format', 'keep')}.`
    : `${secret} is short, ${next} A program may reject or truncate such a long value. To generate the shortest allowed values: ${citeCommand('secret declare', secret, '--format', 'alphanumeric:22')}.`;
}
