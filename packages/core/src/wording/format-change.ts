/** Warns before a value that programs may need in its present form becomes `rcf_…`. */

import { citeCommand } from '../remedies/fix.ts';
import type { FormatRisk } from '../secret-kinds/next-value.ts';

export function adviseFormat(secret: string, risk: FormatRisk): string {
  const next = 'but generated versions are `rcf_` and 48 characters.';
  return risk === 'hex'
    ? `${secret} is hex, ${next} A program that decodes it would fail. To stay with hex: ${citeCommand('secret declare', secret, '--format', 'keep')}.`
    : `${secret} is short, ${next} A program may refuse or cut that. For the shortest form: ${citeCommand('secret declare', secret, '--format', 'alphanumeric:22')}.`;
}
