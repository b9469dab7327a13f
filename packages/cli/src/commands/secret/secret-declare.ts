/** `rollcall secret declare`, and the options that it shares with `create` and `import`. */

import { isRollcallError } from '@rollcall/core/errors';
import { type Declaration, pickDeclaration, uses } from '@rollcall/core/internal/declaring';
import { nameUsesTaking } from '@rollcall/core/internal/kind-profiles';
import { parseSecretName } from '@rollcall/core/keys';
import { routes, type SecretRow } from '@rollcall/protocol';
import type { DeclareBody } from '@rollcall/protocol/internal/declaration';
import { formatDeclared } from '../../output/declaration.ts';
import { warn, type YesOptions } from '../../questions/confirm-change.ts';
import { usageError, wholeNumber } from '../../usage-error.ts';
import { type Context, defineVerb, type Verb, type VerbOptions, yesOption } from '../../verb.ts';

export const useOptions: readonly VerbOptions[] = [
  { flags: '--use <use>', description: 'what programs do with the secret', choices: [...uses] },
  {
    flags: '--lifetime <duration>',
    description: `with --use ${nameUsesTaking('lifetime')}: how long a session stays valid`,
  },
  {
    flags: '--list <list>',
    description: 'list format in which programs receive a second key: [VARIABLE=]comma, space or json',
  },
  { flags: '--format <format>', description: 'format of new values, such as keep, hex:32, base64:32 or uuid' },
];

export const expiresOption: VerbOptions = {
  flags: '--expires <date>',
  description: 'when this version of a vendor’s key expires, or never',
};

export const declare: Verb = defineVerb<Declaration & YesOptions & { readonly revoked?: string }>({
  usage: 'declare <secret>',
  summary: 'Declare the use, format, expiry or revocation of a secret',
  details:
    'Settings that you omit are unchanged. To remove a setting, pass `none` to --list, --format or --expires. Changing --use or --list can restart programs. After --revoked, you cannot roll back to that version.',
  examples: [
    'rollcall secret declare session-key --use signs --lifetime 14d',
    'rollcall secret declare data-key --use encrypts --list comma',
    'rollcall secret declare fleet-token --format hex:32',
    'rollcall secret declare mail-key --expires 2030-01-31',
    'rollcall secret declare mail-key --revoked 1',
  ],
  options: [
    ...useOptions,
    expiresOption,
    { flags: '--revoked <version>', description: 'confirm that you have revoked this old version at its issuer' },
    yesOption,
  ],
  run: async (context, [text], options) => {
    const name = parseSecretName(text);
    const declared = pickDeclaration(options);
    const revoked = options.revoked === undefined ? undefined : wholeNumber('--revoked', options.revoked, 1);
    const body = { ...declared, ...(revoked !== undefined && { revoked }) };
    if (Object.keys(body).length === 0)
      throw usageError(
        'specify --use, --lifetime, --list, --format, --expires or --revoked',
        `To see the declaration: \`rollcall secret show ${name}\`.`,
      );
    const secret = await sendDeclaration(context, name, body).catch(async (error: unknown) => {
      if (!isRollcallError(error, 'declaration_unconfirmed')) throw error;
      const versions = [error.details['versions']].flat().join(', ');
      warn(
        context,
        `after this change, the hub destroys the old versions of ${name} (${versions}). It destroys them immediately if they were disabled over 30 days ago. Data and backups that need those versions become unreadable.`,
      );
      await context.confirm(`Change the use of ${name}?`, options);
      return sendDeclaration(context, name, { ...body, destroysOldVersions: true });
    });
    const hasDeclared = Object.keys(declared).length > 0;
    return {
      json: secret,
      text: [
        ...(hasDeclared ? [`Declared ${name}.`, ...formatDeclared(secret, context.view)] : []),
        ...(revoked === undefined ? [] : [describeRevoked(secret, revoked)]),
      ],
    };
  },
});

function describeRevoked({ name, oldValues }: SecretRow, version: number): string {
  // An older hub ignores fields that it does not know.
  if (oldValues === undefined) throw usageError('this hub is too old for --revoked', 'Upgrade the hub.');
  return `Recorded that version ${version} of ${name} is revoked.`;
}

export function sendDeclaration(context: Context, name: string, body: DeclareBody): Promise<SecretRow> {
  return context.hub().call(routes.declareSecret, { params: { name }, body });
}
