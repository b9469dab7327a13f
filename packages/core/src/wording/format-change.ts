/** Warns before a value that programs may need in its present form becomes `rcf_…`. */
import type { FormatRisk } from '../uses/next-value.ts';

export function adviseFormat(secret: string, risk: FormatRisk): string {
  const declare = `rollcall secret declare ${secret} --format`;
  const next = 'but generated versions are `rcf_` and 48 characters.';
  return risk === 'hex'
    ? `${secret} is hex, ${next} A program that decodes it would fail. To stay with hex: \`${declare} keep\`.`
    : `${secret} is short, ${next} A program may refuse or cut that. For the shortest form: \`${declare} alphanumeric:22\`.`;
}
