/** Words for what is declared about a secret. */

import { citeCommand } from '../remedies/fix.ts';
import { chooseProfile } from '../secret-kinds/profiles.ts';
import type { Declaration } from '../uses/declaration.ts';
import type { LikelyUse } from '../uses/likely-key.ts';

export function describeDeclaration(declared: Declaration): [label: string, text: string][] {
  const { takes, words } = chooseProfile(declared);
  const { use, lifetime, list = takes.includes('list') ? 'none' : undefined, format, expires } = declared;
  const fields = {
    use: use && (words.note === undefined ? use : `${use} (${words.note})`),
    lifetime,
    list,
    format,
    expires,
  };
  return Object.entries(fields).filter((field): field is [string, string] => field[1] !== undefined);
}

const harms: Readonly<Record<LikelyUse, string>> = {
  encrypts: 'an encryption key. A rotation would make the encrypted data unreadable',
  signs: 'a signing key. A rotation would log users out and invalidate signatures',
  key: 'a signing or encryption key. A rotation could log users out, or make data unreadable',
};

export function describeLikelyKey(secret: string, likely: LikelyUse): string {
  return `${secret} looks like ${harms[likely]}, because its use is not declared.`;
}

export function adviseDeclaring(secret: string, likely: LikelyUse): string {
  const use = { encrypts: 'encrypts', signs: 'signs --lifetime DURATION', key: 'USE' }[likely];
  const oneKey =
    likely === 'signs'
      ? ' A program that supports only one key can run behind --listen with --jwt or --hmac-header: see docs/guides/rotate-a-key.md.'
      : '';
  return `${describeLikelyKey(secret, likely)} Declare it as signs, encrypts, fixed or sent: \`rollcall secret declare ${secret} --use ${use}\`.${oneKey}`;
}

export function describeDamaged(secret: string): string {
  return `The secret’s declaration is damaged. Declare the secret again, with all its options: ${citeCommand('secret declare', secret, '--use', 'USE')}. The audit log contains the last declaration.`;
}

/** For a list whose column for the kind already has the use. */
export function summarizeDeclaration(declared: Declaration): string {
  return describeDeclaration(declared)
    .filter(([label]) => label !== 'use')
    .map((field) => field.join(' '))
    .join(', ');
}
