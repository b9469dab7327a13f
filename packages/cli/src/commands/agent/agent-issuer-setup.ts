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
    'An issuer is the part of an agent that creates and disables database credentials. This command logs in to the database as an administrator, shows the statements and settings that it will apply, and asks for confirmation. It then creates a database user for the issuer, tests that user, and reloads the agent.\n\nWithout --admin-password-file, it tries the local socket, and then prompts for the password. If this host has already received the imported login, you need neither --file nor --env-file. If the issuer is already configured and you pass only the secret’s name, the command prints a setup script and changes nothing.',
  examples: [
    'rollcall agent issuer-setup app-db --env-file app.env --variable DATABASE_URL',
    'rollcall agent issuer-setup app-db > setup.sql',
  ],
  options: [
    {
      flags: '--env-file <file>',
      description: 'environment or configuration file that contains the application’s login',
    },
    {
      flags: '--variable <name>',
      description: 'variable in --env-file that contains the login, or several separated by commas',
    },
    { flags: '--file <file>', description: 'file that contains only the application’s login, or - for standard input' },
    ...answerOptions,
    {
      flags: '--admin <user>',
      description: 'administrator user of the database server (default: postgres, root, or default for Redis)',
    },
    {
      flags: '--admin-password-file <file>',
      description: 'file that contains the administrator’s password, or - for standard input',
    },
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
      throw usageError(
        'the login and the password cannot both come from standard input',
        'Pass a file for one of them.',
      );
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
      'To set one up, pass the application’s login with --env-file FILE --variable NAME. If the issuer is in another configuration file, pass that file with --config.',
    );
  const lines = await issuerProviderOf(settings)?.setupOf?.(settings);
  if (lines === undefined)
    throw usageError(
      `the issuer of ${secret} has no setup script`,
      'Only databases need a setup script. Continue with `rollcall secret import`.',
    );
  return { json: { script: `${lines.join('\n')}\n` }, text: [...lines] };
}
