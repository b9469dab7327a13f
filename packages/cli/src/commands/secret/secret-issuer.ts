/** `rollcall secret issuer`, and `secret import --issuer`. */

import { RollcallError } from '@rollcall/core/errors';
import { namedOf, shapedOf, systemOf, urlWithPassword } from '@rollcall/core/internal/credentials';
import { assertDeclaration, type Declaration, mergeDeclaration } from '@rollcall/core/internal/declaring';
import { fieldsOf } from '@rollcall/core/issuers';
import { parseHostId, parseParticipant, parseSecretName } from '@rollcall/core/keys';
import { routes } from '@rollcall/protocol';
import { type IssuedImport, openImportedCredential } from '../../credentials/credential-file.ts';
import { importOrFallBack } from '../../legacy/earlier-import.ts';
import { formatImported } from '../../output/declaration.ts';
import { namedSetupFix } from '../../output/setup-fix.ts';
import { confirmChange, type YesOptions } from '../../questions/confirm-change.ts';
import { type Context, defineVerb, type Result, type VerbOptions, yesOption } from '../../verb.ts';
import { sendDeclaration } from './secret-declare.ts';
import { importOrReplace, type ReplaceOptions } from './secret-replace.ts';

export const issuerOption: VerbOptions = {
  flags: '--issuer <host>',
  description: 'for a database login or an API key: the host whose agent manages it',
};

export const issuer = defineVerb<YesOptions>({
  usage: 'issuer <secret> <host>',
  summary: 'Choose the host that manages a database login or an API key',
  details:
    'The agent on that host needs an entry for the secret under `issuers` in its configuration. If a rotation is waiting for the issuer to create the new version, this command cancels the rotation.',
  examples: ['rollcall secret issuer app-db db-2'],
  options: [yesOption],
  run: async (context, [name, id], options) => {
    const secret = parseSecretName(name);
    const host = parseHostId(id);
    await confirmChange(context, { setIssuer: { secret, host } }, options);
    return setIssuer(context, secret, host);
  },
});

export async function importIssued(
  context: Context,
  name: string,
  options: IssuedImport & Declaration & ReplaceOptions,
): Promise<Result> {
  const declared = mergeDeclaration({}, options);
  if ((declared.use ?? 'sent') !== 'sent' || declared.format !== undefined)
    throw new RollcallError('declaration_unsupported');
  assertDeclaration(declared);
  const { usedBy = ['all'], weak = false } = options;
  const body = { host: parseHostId(options.issuer), usedBy: usedBy.map(parseParticipant), weak };
  const opened = await openImportedCredential(context, name, options);
  const { value, row } = await importOrFallBack(context, opened, async (value) => {
    const row = await importOrReplace(context, name, options, (fields) =>
      context.hub().call(routes.setIssuer, { params: { name }, body: { ...body, value, ...fields } }),
    );
    return { value, row };
  });
  const secret = Object.keys(declared).length === 0 ? row : await sendDeclaration(context, name, declared);
  const needsSetup = systemOf(value) !== undefined && row.issuer?.kind === undefined;
  return {
    json: secret,
    text: [
      `Imported ${name}: version 1, used by ${usedBy.join(', ')}.`,
      ...describeReading(value),
      `The issuer runs on ${body.host}.`,
      ...formatImported(secret, context.view, needsSetup ? [namedSetupFix(name, body.host, options)] : []),
    ],
  };
}

function describeReading(value: string): string[] {
  const named = namedOf(value);
  if (named === undefined) return ['The whole value is the secret; it has no separate fields.'];
  const { members, secret } = named;
  const isInUrl = shapedOf(value) !== undefined && urlWithPassword(members[secret]) !== undefined;
  return [
    `Fields: ${Object.keys(fieldsOf(value) ?? {}).join(', ')}.`,
    `The secret is the ${isInUrl ? 'password in' : 'field'} ${secret}.`,
  ];
}

async function setIssuer(context: Context, name: string, host: string): Promise<Result> {
  const json = await context.hub().call(routes.setIssuer, { params: { name }, body: { host } });
  const canceled =
    json.canceled === undefined
      ? []
      : ['Canceled the rotation that was waiting for its new version. Start it again if needed.'];
  return {
    json,
    text: [...canceled, `The issuer runs on ${host}. To see whether it works:`, `  rollcall secret show ${name}`],
  };
}
