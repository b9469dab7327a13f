/** Prepares a database, tests the issuer's settings, and only then gives them to the agent. Each step is safe to repeat. */
import { resolve } from 'node:path';
import { encodeHex } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { systemOf } from '@rollcall/core/internal/credentials';
import { isStandardInput } from '@rollcall/core/text';
import { printable } from '@rollcall/core/wording';
import { describeError } from '@rollcall/platforms/internal/error-text';
import {
  issuerProviderOf,
  issuerProviders,
  type Preparation,
  type Remarks,
} from '@rollcall/platforms/internal/issuers';
import type { ConfigSource, IssuerConfig } from '@rollcall/protocol';
import { readSecretText } from '../input/input-file.ts';
import { type View, wrap } from '../output/page.ts';
import { type AgentChoice, readSetup, readStatus } from '../services/local-agent.ts';
import { usageError } from '../usage-error.ts';
import type { Context, Result } from '../verb.ts';
import { type AdminOptions, readAdministrator } from './administrator.ts';
import { issuersOf, ownUserOf, planDropIn, reloadWith, serverOf } from './drop-in.ts';
import { setupFailure } from './failure.ts';
import { offerRepair, replaceFile } from './offer-repair.ts';
import { tryIssuer } from './try-issuer.ts';

export interface SetupOptions extends AgentChoice, AdminOptions {
  readonly yes?: boolean;
  readonly file?: string | undefined;
  readonly envFile?: string | undefined;
  /** The import has named the next step. */
  readonly isImported?: boolean;
}

/** Names the connections like a host's test of a login, which a running issuer does not take for a caller. */
const MARK = 'login-test';

export async function setUpIssuer(
  context: Context,
  secret: string,
  credential: string | undefined,
  options: SetupOptions,
): Promise<Result> {
  const setup = await readSetup(context, options);
  const settings = issuersOf(setup).find((one) => one.secret === secret);
  const system = credential && systemOf(credential);
  const provider = settings ? issuerProviderOf(settings) : issuerProviders.find(({ chosenBy }) => chosenBy === system);
  if (provider?.prepare === undefined)
    throw usageError(
      `found no PostgreSQL, MySQL or Redis login for ${secret}`,
      'Specify the application’s login with --env-file FILE --variable NAME. Add --database if the value does not show the kind of database. For another format, put a URL such as mysql://USER:PASSWORD@HOST/DB into a file, and use --file.',
    );
  if (credential !== undefined && system !== provider.chosenBy)
    throw usageError(
      `${secret} has an issuer for ${provider.chosenBy}, and this is another kind of login`,
      'Check the name of the secret, and --variable.',
    );
  const passwordFile = settings ? settings.passwordFile : `${setup.home}/${secret}.issuer-password`;
  if (passwordFile === undefined)
    throw usageError(
      `the issuer of ${secret} has no password_file`,
      'Add that setting to the issuer’s configuration, and repeat this command, which creates the file.',
    );

  const ownUser = ownUserOf(secret, (await readStatus(context, setup.stateDir)).fingerprint);
  const source = options.file ?? options.envFile;
  const request = {
    settings,
    credential: credential ?? '',
    file: source === undefined || isStandardInput(source) ? undefined : resolve(source),
    ownUser,
    passwordFile,
    admin: await readAdministrator(context, options),
    replaceFile,
  };
  const agent = await import('@rollcall/agent/internal/providers');
  const { signal } = new AbortController();
  const plan = await provider.prepare(request, agent.systemContext(secret, MARK, signal)).catch(fail);
  const { dropIn, config } = settings
    ? { config: settings }
    : planDropIn(setup, secret, { ...plan.entry, password_file: passwordFile });
  context.io.stderr.write(formatPlan(plan, config, dropIn));
  await context.confirm('Continue?', options);

  const { repair, ...remarks } = await plan
    .run(plan.setsPassword ? await keepPassword(context, passwordFile) : '')
    .catch(fail);
  // After a failed repair, the steps are still what the operator needs.
  const ran = await offerRepair(context, repair).then(
    (isDone) => (isDone ? { ...remarks, steps: [] } : remarks),
    (error: unknown) => ({
      ...remarks,
      warnings: [...remarks.warnings, `The repair failed: ${describeError(error)}.`],
    }),
  );
  const issuer = await agent.openSystemIssuer(config, MARK, signal);
  const tried = await tryIssuer(issuer, secret, credential, settings === undefined).catch(failureOf);
  await issuer.close?.();
  if (tried instanceof Error) {
    const kept = `The user ${ownUser} and ${passwordFile} are kept for the next attempt. If you do not try again, delete both.`;
    const left = { secret, steps: ran.steps, warnings: [...ran.warnings, ...(settings ? [] : [kept])] };
    return { json: left, text: formatRemarks(left, context.view), failure: tried };
  }
  await reloadWith(context, setup, dropIn);

  // The test may find the same obstacle, and name its server.
  const steps = [...ran.steps.filter((step) => !tried.steps.some((one) => one.endsWith(step))), ...tried.steps];
  const json = { secret, steps, warnings: [...ran.warnings, ...tried.warnings] };
  const text = formatRemarks(json, context.view);
  if (steps.length > 0) return { json, text, failure: new RollcallError('issuer_setup_incomplete') };
  const next = `After you import the login with this host as its issuer, run \`rollcall rotation plan ${secret}\``;
  return {
    json,
    text: [
      ...text,
      `The issuer of ${secret} works, and the agent runs it.`,
      ...(options.isImported ? [] : wrap(next, context.view.width)),
    ],
  };
}

/** The file comes before the statements, so that the server never has a password that is lost. */
async function keepPassword(context: Context, path: string): Promise<string> {
  const { configFiles, random } = context.io;
  const kept = (await configFiles.read(path)) && (await readSecretText(context, path)).trim();
  if (kept) return kept;
  const password = encodeHex(random(32));
  await configFiles.put({ path, text: `${password}\n`, readers: {} });
  return password;
}

function failureOf(error: unknown): RollcallError {
  return isRollcallError(error) ? error : setupFailure(describeError(error));
}

function fail(error: unknown): never {
  throw failureOf(error);
}

function formatPlan({ statements }: Preparation, config: IssuerConfig, dropIn: ConfigSource | undefined): string {
  const block = (title: string, lines: readonly string[]): string =>
    `${title}:\n${lines.map((line) => `  ${printable(line)}\n`).join('')}\n`;
  const settings = dropIn
    ? block(`These settings will be written to ${dropIn.file}`, dropIn.text.trim().split('\n'))
    : 'The settings of the issuer stay as they are.\n';
  return block(`These statements will run on ${serverOf(config)}`, statements) + settings;
}

/** Further lines of a remark are for copying, so they are never wrapped. */
function formatRemarks({ steps, warnings }: Remarks, { width }: View): string[] {
  return [...warnings.map((one) => `Warning: ${one}`), ...steps.map((one) => `Left to do: ${one}`)].flatMap(
    (remark) => {
      const [first = '', ...exact] = remark.split('\n');
      return [...wrap(first, width), ...exact.map((line) => `  ${printable(line)}`)];
    },
  );
}
