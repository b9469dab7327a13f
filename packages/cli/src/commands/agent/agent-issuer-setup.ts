/** `rollcall agent issuer-setup`. */
import { parseSecretName } from '@rollcall/core/keys';
import { isStandardInput } from '@rollcall/core/text';
import { issuerProviderOf } from '@rollcall/platforms/internal/issuers';
import { shellWord } from '@rollcall/protocol';
import { readAgentSettings } from '../../config/agent-config.ts';
import { agentConfigFileOf, stateOption } from '../../config/agent-state.ts';
import { readHeldSecrets } from '../../connect/find/held-secrets.ts';
import { type CredentialSource, openCredential } from '../../credentials/credential-file.ts';
import { answerOptions } from '../../credentials/credential-questions.ts';
import { issuersOf } from '../../issuer-setup/drop-in.ts';
import { type SetupOptions, setUpIssuer } from '../../issuer-setup/set-up-issuer.ts';
import { type AgentChoice, choiceFlags, readSetup } from '../../services/local-agent.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Result, type Verb, yesOption } from '../../verb.ts';

export const issuerSetup: Verb = defineVerb<SetupOptions & CredentialSource>({
  usage: 'issuer-setup <secret>',
  summary: 'Set up the issuer of a database login',
  details:
    'Logs in as an administrator, shows the statements and settings, and asks. Then it creates the issuer’s user, tests it, and reloads the agent. Without a password, it tries the local socket, and then prompts. A host that has received the imported login needs no file. With only the name of a configured issuer, it prints a script instead, and changes nothing.',
  examples: [
    'rollcall agent issuer-setup app-db --env-file app.env --variable DATABASE_URL',
    'rollcall agent issuer-setup app-db > setup.sql',
  ],
  options: [
    { flags: '--env-file <file>', description: 'environment or configuration file with the application’s login' },
    { flags: '--variable <name>', description: 'its variable in --env-file, or several with commas' },
    { flags: '--file <file>', description: 'file with only that login, or - for standard input' },
    ...answerOptions,
    {
      flags: '--admin <user>',
      description: 'administrator of the server (default: postgres, root, or default for Redis)',
    },
    { flags: '--admin-password-file <file>', description: 'file with that user’s password, or - for standard input' },
    yesOption,
    stateOption,
    { flags: '--config <file>', description: 'configuration file of the agent (default: the one from `agent join`)' },
  ],
  async run(context, [name], options) {
    const secret = parseSecretName(name);
    const { file, envFile, variable, admin, adminPasswordFile, yes } = options;
    const source = file ?? envFile;
    const held = (source ?? variable) === undefined ? await findHeldLogin(context, secret, options) : undefined;
    if ((held ?? source ?? variable ?? admin ?? adminPasswordFile ?? yes) === undefined)
      return printScript(context, secret, options);
    if (variable !== undefined && envFile === undefined) throw usageError('--variable requires --env-file');
    if ([source, adminPasswordFile].every((path) => path !== undefined && isStandardInput(path)))
      throw usageError('only one file can be standard input', 'Name a file for the login or for the password.');
    const own = [
      admin && `--admin ${shellWord(admin)}`,
      adminPasswordFile && `--admin-password-file ${shellWord(adminPasswordFile)}`,
      yes && '--yes',
    ];
    const commandOf = (flags: string): string =>
      `rollcall agent issuer-setup ${secret} ${[flags, ...own].filter(Boolean).join(' ')}${choiceFlags(options)}`;
    const opened = source === undefined ? undefined : await openCredential(context, secret, options, commandOf);
    return setUpIssuer(context, secret, held ?? (await opened?.read()), { ...options, isImported: held !== undefined });
  },
});

/** The imported login, if this host has received it, and has no issuer for it yet. */
async function findHeldLogin(context: Context, secret: string, options: AgentChoice): Promise<string | undefined> {
  const setup = await readSetup(context, options).catch(() => undefined);
  if (setup === undefined || issuersOf(setup).some((one) => one.secret === secret)) return undefined;
  const held = (await readHeldSecrets(context, setup).catch(() => [])).find((one) => one.secret === secret);
  return held?.versions.find(({ version }) => version === held.assignment.send)?.token;
}

async function printScript(context: Context, secret: string, options: AgentChoice): Promise<Result> {
  const config = agentConfigFileOf(context.io, options);
  const { issuers = [] } = await readAgentSettings(context, { ...options, config });
  const settings = issuers.find((one) => one.secret === secret);
  if (settings === undefined)
    throw usageError(
      `${config} has no issuer for ${secret}`,
      'To set one up, name the application’s login with --env-file FILE --variable NAME. Or name another file with --config.',
    );
  const lines = await issuerProviderOf(settings)?.setupOf?.(settings);
  if (lines === undefined)
    throw usageError(`the issuer of ${secret} has no script`, 'Only databases need one. Continue with the import.');
  return { json: { script: `${lines.join('\n')}\n` }, text: [...lines] };
}
