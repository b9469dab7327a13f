/** What is declared about a secret, and the steps that follow from it. */

import { adviseDeclaring, describeDeclaration, type Use } from '@rollcall/core/internal/declaring';
import type { Fix } from '@rollcall/core/internal/fixes';
import { chooseProfile } from '@rollcall/core/internal/kind-profiles';
import type { SecretRow } from '@rollcall/protocol';
import { formatAfterImport } from './after-import.ts';
import { formatFields, type View, wrap } from './page.ts';

export function meaningOf(use: Use): string {
  return chooseProfile({ use }).words.meaning;
}

export function formatDeclared(secret: SecretRow, view: View): string[] {
  const fields = describeDeclaration(secret);
  return fields.length === 0 ? [] : [...formatFields(fields, view), ...formatNextSteps(secret)];
}

/** The scan shows how each program gets the secret, so an import leaves the other steps to it. */
export function formatImported(secret: SecretRow, view: View, setups: readonly Fix[] = []): string[] {
  const hasHosts = secret.usedBy?.some((one) => !one.startsWith('caller:')) ?? false;
  return [...formatFields(describeDeclaration(secret), view), ...formatAfterImport(setups, view, { hasHosts })];
}

export function formatLikelyKey(secret: string, { likelyUse }: Pick<SecretRow, 'likelyUse'>, view: View): string[] {
  return likelyUse === undefined
    ? []
    : wrap(`Warning: ${adviseDeclaring(secret, likelyUse)}`, view.width).map(view.style.warn);
}

const CONNECT = '  rollcall service connect UNIT';
const WITHOUT_UNIT = 'If the program has no systemd unit, start it with:';

function formatNextSteps(secret: SecretRow): string[] {
  const { name, use, list, expires } = secret;
  const run = `  rollcall run --secret ${name}`;
  if (use === 'fixed') return ['To give it to a program:', `${run} -- PROGRAM`];
  if (expires !== undefined)
    return [
      'To replace it, get a new key from its vendor, and run:',
      `  rollcall rotation start ${name} --value-file FILE --expires DATE`,
    ];
  if (!chooseProfile(secret).takes.includes('list')) return [];
  return [
    ...(list === undefined
      ? [
          'During a rotation, programs need two keys. Find out which variable they read',
          'the second key from, and whether its format is comma, space or json:',
          `  rollcall secret declare ${name} --list VARIABLE=FORMAT`,
        ]
      : []),
    ...(use === 'signs'
      ? ['Connect each program that uses the key:', CONNECT, WITHOUT_UNIT, `${run} --restart -- PROGRAM`]
      : [
          'Connect each program that stores encrypted data:',
          `${CONNECT} --reencrypt COMMAND --verify COMMAND`,
          WITHOUT_UNIT,
          `${run} --name NAME --restart \\`,
          '    --reencrypt COMMAND --verify COMMAND -- PROGRAM',
        ]),
    ...(use === 'signs' && list === undefined
      ? [
          'A program that verifies JWTs or webhooks needs no list of keys if you start',
          'it with --jwt or --hmac-header NAME:',
          `${run} --listen PORT --to NEW_PORT --jwt -- PROGRAM`,
        ]
      : []),
    'See docs/guides/rotate-a-key.md.',
  ];
}
