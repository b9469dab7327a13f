/**
 * Sets up an issuer for a PostgreSQL, MySQL or Redis login on this host. An issuer is the part of an agent that creates
 * and disables the passwords of a login, using a database user of its own.
 * The steps are: show the planned statements and ask for confirmation, run them as the database administrator, test the
 * issuer's settings, and only then pass the settings to the agent. Each step is safe to repeat.
 */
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
  /** Whether the login has already been imported. The import prints the next step, so the setup omits it. */
  readonly isImported?: boolean;
}

/**
 * The label of the setup's database connections. It is the same as for a host's test of a login, so a running issuer
 * does not count these connections as a program that uses the login.
 */
const CONNECTION_LABEL = 'login-test';

/**
 * Sets up the issuer of `secret`, or repairs one that the agent already has. `credential` is the application's login,
 * which is required only for a new issuer.
 * Returns the warnings and the steps that are left for the operator. The result has a `failure` if the test fails, or
 * `issuer_setup_incomplete` if steps remain. Throws `usage` if the login is missing or for another kind of database, or
 * if an existing issuer has no `password_file`. Also throws if the database cannot be prepared.
 */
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
  const plan = await provider.prepare(request, agent.systemContext(secret, CONNECTION_LABEL, signal)).catch(fail);
  const { dropIn, config } = settings
    ? { config: settings }
    : planDropIn(setup, secret, { ...plan.entry, password_file: passwordFile });
  context.io.stderr.write(formatPlan(plan, config, dropIn));
  await context.confirm('Continue?', options);

  const { repair, ...remarks } = await plan
    .run(plan.setsPassword ? await readOrCreatePassword(context, passwordFile) : '')
    .catch(fail);
  // If the repair fails, keep the manual steps, because the operator still needs them.
  const setupRemarks = await offerRepair(context, repair).then(
    (isDone) => (isDone ? { ...remarks, steps: [] } : remarks),
    (error: unknown) => ({
      ...remarks,
      warnings: [...remarks.warnings, `The repair failed: ${describeError(error)}.`],
    }),
  );
  const issuer = await agent.openSystemIssuer(config, CONNECTION_LABEL, signal);
  const testResult = await tryIssuer(issuer, secret, credential, settings === undefined).catch(failureOf);
  await issuer.close?.();
  if (testResult instanceof Error) {
    const kept = `The user ${ownUser} and ${passwordFile} are kept for the next attempt. If you do not try again, delete both.`;
    const left = {
      secret,
      steps: setupRemarks.steps,
      warnings: [...setupRemarks.warnings, ...(settings ? [] : [kept])],
    };
    return { json: left, text: formatRemarks(left, context.view), failure: testResult };
  }
  await reloadWith(context, setup, dropIn);

  // The test can report the same step again, prefixed with its server. Keep only that more specific version.
  const steps = [
    ...setupRemarks.steps.filter((step) => !testResult.steps.some((one) => one.endsWith(step))),
    ...testResult.steps,
  ];
  const json = { secret, steps, warnings: [...setupRemarks.warnings, ...testResult.warnings] };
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

/**
 * Returns the issuer's password from its file, after generating the file if it is missing or empty. The file is written
 * before the statements run, so that the server never has a password that is stored nowhere.
 */
async function readOrCreatePassword(context: Context, path: string): Promise<string> {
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

/**
 * Formats the warnings and remaining steps. Only the first line of each is wrapped, because the operator copies the
 * other lines.
 */
function formatRemarks({ steps, warnings }: Remarks, { width }: View): string[] {
  return [...warnings.map((one) => `Warning: ${one}`), ...steps.map((one) => `Left to do: ${one}`)].flatMap(
    (remark) => {
      const [first = '', ...exact] = remark.split('\n');
      return [...wrap(first, width), ...exact.map((line) => `  ${printable(line)}`)];
    },
  );
}
