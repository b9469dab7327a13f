/**
 * `rollcall secret`: the commands that create, import, show and assign secrets on the hub, and the list of all `secret`
 * subcommands. No command prints a secret's value.
 *
 * The name `master` is reserved for the master key, from which hosts' credentials are derived. The code treats other
 * names as shared tokens: secrets that the hub delivers to their participants, which are hosts, pools or callers
 * without an agent (`--used-by`). With `--issuer`, an import is a database login or API key, which an agent renews.
 */

import { encodeBase64url } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { Answers } from '@rollcall/core/internal/credentials';
import { adviseFormat, type Declaration, pickDeclaration } from '@rollcall/core/internal/declaring';
import { nameDependent } from '@rollcall/core/internal/dependents';
import { parseParticipant, parsePurpose, parseSecretName } from '@rollcall/core/keys';
import { countOf, printable } from '@rollcall/core/wording';
import { type CreateSecretBody, type ParticipantsBody, routes, type SecretRow } from '@rollcall/protocol';
import { answerOptions } from '../../credentials/credential-questions.ts';
import { type ImportSource, storeOptions } from '../../credentials/import-source.ts';
import { readImportedValue } from '../../credentials/imported-value.ts';
import { formatDeclared, formatImported } from '../../output/declaration.ts';
import { firstOf } from '../../output/page.ts';
import { formatSecret, formatSecrets } from '../../output/secrets.ts';
import { isDialog } from '../../questions/ask.ts';
import { confirmChange, warn, type YesOptions } from '../../questions/confirm-change.ts';
import { askForUse, warnOfLikelyKey } from '../../questions/likely-key.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Noun, type Result, type Verb, yesOption } from '../../verb.ts';
import { withRotationHints } from '../rotation/rotation-results.ts';
import { adopt } from './secret-adopt.ts';
import { declare, expiresOption, useOptions } from './secret-declare.ts';
import { importIssued, issuer, issuerOption } from './secret-issuer.ts';
import { list } from './secret-list.ts';
import { owner } from './secret-owner.ts';
import { policy } from './secret-policy.ts';
import { importOrReplace, type ReplaceOptions } from './secret-replace.ts';
import { dismiss, scan } from './secret-scan.ts';
import { verifier } from './secret-verifier.ts';
import { deleteSecret, destroy, disable, enable } from './secret-versions.ts';

interface CreateOptions extends Declaration {
  readonly variable?: string;
  readonly usedBy?: readonly string[];
}

interface ImportOptions extends CreateOptions, ImportSource, ReplaceOptions, Omit<Answers, 'literal'> {
  readonly issuer?: string;
  readonly weak?: boolean;
  readonly ask?: boolean;
  readonly scheme?: 'hkdf' | 'hmac-sha256';
  readonly info?: readonly string[];
}

/** Matches the name of an environment variable. */
const VARIABLE = /^[A-Za-z_]\w{0,63}$/;

const participantsOption = {
  flags: '--used-by <host...>',
  description:
    'users of a shared token: host ids, pool:NAME, or caller:NAME for a program without an agent (default: all hosts)',
};

const create = defineVerb<CreateOptions>({
  usage: 'create <name>',
  summary: 'Create a secret with a random value',
  details: 'The hub generates the value and never displays it.',
  examples: ['rollcall secret create master', 'rollcall secret create fleet-token --used-by all caller:deploy'],
  options: [
    participantsOption,
    { flags: '--variable <name>', description: 'environment variable in which `rollcall run` passes the secret' },
    ...useOptions,
  ],
  run: async (context, [name], options) => {
    const { usedBy, variable } = options;
    if (variable !== undefined && name === 'master') throw sharedTokensOnly('--variable applies');
    if (variable !== undefined && !VARIABLE.test(variable))
      throw usageError('--variable must be the name of an environment variable');
    if (options.format === 'keep')
      throw usageError('a new secret has no format to keep', 'Specify a format, such as --format hex:32.');
    const body = {
      name: parseSecretName(name),
      ...readParticipants(name, usedBy),
      ...(variable !== undefined && { variable }),
      ...pickDeclaration(options),
    };
    const secret = await sendSecret(context, body);
    return { json: secret, text: [...formatCreated('Created', secret), ...formatDeclared(secret, context.view)] };
  },
});

const importSecret = defineVerb<ImportOptions>({
  usage: 'import [name]',
  summary: 'Import a secret that the fleet already uses',
  details:
    'With a name, imports one secret. If you add --ask, the command asks which line of --env-file contains the secret, or prompts for the value if you pass no file. Without a name, finds all secrets in --env-file and prints a fleet file for `rollcall apply`, but imports nothing. If you add --ask, the command instead asks what each secret is for, and imports them.',
  examples: [
    'rollcall secret import --env-file /etc/gitea/app.ini --ask',
    'rollcall secret import --env-file app.env --issuer db-1 > fleet.yaml',
    'rollcall secret import redis --env-file redis.conf --variable requirepass',
    'rollcall secret import backup --ask --replace',
    'rollcall secret import master --file /root/fleet-secret',
    'rollcall secret import master --file - < /root/fleet-secret',
    'rollcall secret import master --file /root/fleet-secret --scheme hmac-sha256 \\',
    '    --info heartbeat=node-heartbeat --info command=node-command',
    'rollcall secret import fleet-token --file /etc/fleet/token --format keep',
    'rollcall secret import fleet-token --env-file /etc/app/node.env \\',
    '    --variable NODE_TOKEN --format keep',
    'rollcall secret import fleet --store vault://secret/ci/fleet --format keep',
  ],
  options: [
    { flags: '--file <file>', description: 'file that contains only the value, or - for standard input' },
    {
      flags: '--literal',
      description: 'accept a value that looks like NAME=value, a URL, JSON, quoted text or a hash',
    },
    { flags: '--env-file <file>', description: 'environment file, or any configuration file of a program' },
    {
      flags: '--variable <name>',
      description:
        'variable, key or line number to read from --env-file or --store; with --issuer, you can list several as A,B',
    },
    ...storeOptions,
    {
      flags: '--scheme <scheme>',
      description: 'how hosts derive their keys from the master key',
      choices: ['hkdf', 'hmac-sha256'],
    },
    { flags: '--info <purpose=text...>', description: 'with hmac-sha256: the info string for each purpose' },
    participantsOption,
    ...useOptions,
    expiresOption,
    issuerOption,
    ...answerOptions,
    { flags: '--weak', description: 'allow a guessable shared token (under 22 characters)' },
    { flags: '--ask', description: 'ask about the secrets in --env-file; without a file, prompt for the value' },
    { flags: '--replace', description: 'replace a wrongly imported secret of this name, if nothing depends on it' },
    yesOption,
  ],
  groups: {
    'Common options': ['--env-file', '--ask', '--variable', '--file', '--used-by'],
    'What the secret is for': ['--use', '--format', '--lifetime', '--list'],
    'A database login or an API key': ['--issuer', '--secret-field', '--database', '--expires'],
    'Read from a secret manager': ['--store', '--key'],
    'The master key': ['--scheme', '--info'],
    'Other options': ['--replace', '--literal', '--weak', '--yes'],
  },
  run: async (context, [name], options) => {
    if (options.ask && !isDialog(context)) throw usageError('--ask requires a terminal', 'Leave out --ask.');
    if (options.ask && name !== undefined && options.issuer !== undefined)
      throw usageError('--ask cannot be combined with both a name and --issuer', 'Leave out the name, or --ask.');
    if (name === undefined) return importWithoutName(context, options);
    if (options.issuer !== undefined) return importIssued(context, parseSecretName(name), options);
    if ((options.secretField ?? options.database) !== undefined)
      throw usageError('--secret-field and --database require --issuer');
    const body = { ...(await readImport(context, parseSecretName(name), options)), ...pickDeclaration(options) };
    const declared = await askForUse(context, body);
    const secret = await importOrReplace(context, body.name, options, (fields) =>
      sendSecret(context, { ...body, ...declared, ...fields }),
    ).catch((error: unknown) => {
      throw options.replace ? error : withReplaceHint(error, body.name);
    });
    const length = Buffer.byteLength(body.value ?? '', 'base64url');
    const size = `The value has ${countOf(length, name === 'master' ? 'byte' : 'character')}.`;
    return {
      json: { ...secret, length },
      text: [...formatCreated('Imported', secret), size, ...formatImported(secret, context.view)],
    };
  },
});

const show = defineVerb({
  usage: 'show <secret>',
  summary: 'Show a secret’s metadata and recent callers',
  examples: ['rollcall secret show master'],
  run: async (context, [name]) => {
    const secret = await readSecret(context, name);
    return { json: secret, text: formatSecret(secret, context.view) };
  },
});

const versions = defineVerb({
  usage: 'versions <secret>',
  summary: 'List the versions of a secret',
  examples: ['rollcall secret versions master', "rollcall secret versions master --json | jq '.versions[-1].version'"],
  run: async (context, [name]) => {
    const secret = await readSecret(context, name);
    return { json: { versions: secret.versions }, text: formatSecrets([secret], context.view) };
  },
});

const assign = defineVerb({
  usage: 'assign <secret> <host...>',
  summary: 'Assign a shared token to hosts or callers',
  details: 'Hosts receive the token with their next heartbeat.',
  examples: ['rollcall secret assign fleet-token agent-7', 'rollcall secret assign fleet-token caller:nightly-backup'],
  run: (context, [name, ...usedBy]) => changeParticipants(context, name, { add: usedBy.map(parseParticipant) }),
});

const unassign = defineVerb<YesOptions>({
  usage: 'unassign <secret> <host...>',
  summary: 'Remove a shared token from hosts or callers',
  details:
    'Hosts delete the token after their next heartbeat. The token stays valid: if you do not trust a host, also rotate it.',
  examples: ['rollcall secret unassign fleet-token agent-7'],
  options: [yesOption],
  run: async (context, [name, ...usedBy], options) => {
    const participants = usedBy.map(parseParticipant);
    await confirmChange(context, { unassign: { secret: parseSecretName(name), participants } }, options);
    return changeParticipants(context, name, { remove: participants });
  },
});

const retireDependent: Verb = defineVerb<{ readonly reason: string }>({
  usage: 'retire-dependent <secret> <dependent...>',
  summary: 'Stop tracking a store, service or issuer whose agent is gone',
  details:
    'A dependent is a store, service or issuer that relies on the secret. Specify a store by its URI or as HOST/NAME, a service as HOST/NAME, all vanished services of a pool as pool:POOL, or the issuer with the word `issuer`. A retired store keeps its current value. After you retire the issuer, the secret cannot be rotated until you choose another one.',
  examples: [
    'rollcall secret retire-dependent api vault://secret/ci --reason unused',
    "rollcall secret retire-dependent api pool:web --reason 'scaled in'",
  ],
  options: [{ flags: '--reason <text>', description: 'reason for the audit log', required: true }],
  run: async (context, [text, ...dependents], { reason }) => {
    if (reason.trim() === '') throw usageError('--reason must not be empty');
    const name = parseSecretName(text);
    const answer = await context
      .hub()
      .call(routes.retireDependents, { params: { name }, body: { dependents, reason } });
    const lines = firstOf(answer.retired, (dependent) => [`  ${printable(nameDependent(dependent))}`]);
    const next = answer.retired.some(({ kind }) => kind === 'issuer')
      ? ['To rotate it again, choose another issuer:', `  rollcall secret issuer ${name} HOST`]
      : [];
    return { json: answer, text: [`Retired these dependents of ${name}:`, ...lines, ...next] };
  },
});

export const secretNoun: Noun = {
  verbs: [
    create,
    importSecret,
    declare,
    adopt,
    list,
    show,
    versions,
    policy,
    assign,
    unassign,
    scan,
    dismiss,
    enable,
    disable,
    destroy,
    deleteSecret,
    verifier,
    issuer,
    retireDependent,
    owner,
  ],
};

/**
 * Runs `secret import` without a name, which finds all secrets in `--env-file`. Throws `usage` if that option is
 * missing, or if an option that describes a single secret is given.
 */
async function importWithoutName(context: Context, options: ImportOptions): Promise<Result> {
  const { envFile, file, literal, variable, store, key, scheme, info, secretField, database, weak } = options;
  const singleSecretOptions = [
    file,
    literal,
    variable,
    store,
    key,
    scheme,
    info,
    secretField,
    database,
    weak,
    options.replace,
  ];
  if (envFile === undefined || [...singleSecretOptions, ...Object.values(pickDeclaration(options))].some(Boolean))
    throw usageError(
      'the name of the secret is missing',
      'Put the name after `import`. To import all secrets in a file, pass no options other than --env-file, --ask, --issuer and --used-by.',
    );
  // Other commands start faster without the YAML library.
  const { proposeFleetFile } = await import('./secret-propose.ts');
  return proposeFleetFile(context, envFile, options);
}

/**
 * Creates the secret on the hub, and warns if it looks like a key or if its format is a risk. Throws
 * `declaration_ignored` if the hub has stored the secret without the options that say what it is for, such as `--use`.
 */
async function sendSecret(context: Context, body: CreateSecretBody): Promise<SecretRow> {
  const secret = await withCallerHint(() => context.hub().call(routes.createSecret, { body }));
  // An older hub ignores fields that it does not know.
  if (Object.entries(pickDeclaration(body)).some(([key, text]) => text !== 'none' && !(key in secret))) {
    const hint = `The hub stored ${body.name} as a plain token. Do not rotate it. Upgrade the hub, then run \`rollcall secret declare ${body.name}\` with these options.`;
    throw new RollcallError('declaration_ignored', { hint });
  }
  warnOfLikelyKey(context, body.name, secret);
  if (secret.formatRisk !== undefined) warn(context, adviseFormat(body.name, secret.formatRisk));
  return secret;
}

function readSecret(context: Context, text: string | undefined): Promise<SecretRow> {
  return context.hub().call(routes.showSecret, { params: { name: parseSecretName(text) } });
}

/** Adds or removes the participants of a shared token. Throws `usage` for the master key. */
async function changeParticipants(context: Context, name: string | undefined, body: ParticipantsBody): Promise<Result> {
  const secretName = parseSecretName(name);
  if (secretName === 'master') throw sharedTokensOnly('assign and unassign apply');
  const secret = await withRotationHints(secretName, () =>
    withCallerHint(() => context.hub().call(routes.changeParticipants, { params: { name: secretName }, body })),
  );
  return { json: secret, text: formatSecret(secret, context.view) };
}

/**
 * Reads the value to import, and returns the request that creates the secret. Throws `usage` if an option does not
 * apply to this kind of secret.
 */
async function readImport(context: Context, name: string, options: ImportOptions): Promise<CreateSecretBody> {
  const scheme = parseScheme(options);
  const { usedBy, weak } = options;
  if (name !== 'master') {
    if (scheme !== undefined) throw usageError('--scheme applies only to the master key', 'Remove --scheme.');
    const value = encodeBase64url(
      await readImportedValue(context, name, options).catch((error: unknown) => {
        throw options.use === 'fixed' ? withEncodingHint(error) : error;
      }),
    );
    // --variable may also be a key or a line number, which `rollcall run` cannot use as the name of a variable.
    const { variable = '' } = options;
    const variableField = VARIABLE.test(variable) && { variable };
    return { name, value, ...readParticipants(name, usedBy), ...variableField, ...(weak === true ? { weak } : {}) };
  }
  if (weak === true)
    throw usageError('--weak applies only to shared tokens', 'A master key must be at least 32 bytes long.');
  const noParticipants = readParticipants(name, usedBy);
  const value = encodeBase64url(await readImportedValue(context, name, options));
  return { name, value, ...noParticipants, ...(scheme === undefined ? {} : { scheme }) };
}

/** Adds a hint about `--replace` to the `secret_exists` error of a shared token. Returns other errors unchanged. */
function withReplaceHint(error: unknown, name: string): unknown {
  if (!isRollcallError(error, 'secret_exists') || name === 'master') return error;
  const hint = `To correct a wrong import, add --replace. To give its users a new value, run \`rollcall rotation start ${name}\`.`;
  return new RollcallError(error.code, { ...error.details, hint });
}

/** Suggests base64 in a `malformed_file` error, unless a space is the cause. Returns other errors unchanged. */
function withEncodingHint(error: unknown): unknown {
  if (!isRollcallError(error, 'malformed_file') || String(error.details['reason']).includes('a space')) return error;
  const hint = 'A fixed value must also be one line of ASCII text. Import it in base64, and let the program decode it.';
  return new RollcallError(error.code, { ...error.details, hint });
}

/** Parses `--used-by`, which defaults to all hosts. The master key has no participants, and rejects the option. */
function readParticipants(
  name: string | undefined,
  usedBy: readonly string[] | undefined,
): Pick<CreateSecretBody, 'usedBy'> {
  if (name !== 'master') return { usedBy: (usedBy ?? ['all']).map(parseParticipant) };
  if (usedBy !== undefined) throw sharedTokensOnly('--used-by applies');
  return {};
}

function sharedTokensOnly(what: string): Error {
  return usageError(`${what} only to shared tokens`, 'Specify a shared token. The master key needs no assignment.');
}

/**
 * Runs `act`, and adds a hint about `caller:NAME` to a `host_unknown` error that has no hint of its own. An unknown
 * host is often a program without an agent, such as a deploy job.
 */
async function withCallerHint<T>(act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    if (!isRollcallError(error, 'host_unknown')) throw error;
    const hint = 'See `rollcall host list`. For a caller that is not a host, use caller:NAME.';
    throw new RollcallError('host_unknown', { hint, ...error.details }, { cause: error.cause });
  }
}

/**
 * Parses `--scheme` and `--info`, which say how hosts derive their keys from an imported master key. Returns
 * `undefined` without `--scheme`. Throws `usage` if the two options do not fit together.
 */
function parseScheme(options: ImportOptions): CreateSecretBody['scheme'] {
  if (options.scheme !== 'hmac-sha256') {
    if (options.info !== undefined)
      throw usageError('--info requires --scheme hmac-sha256', 'Add the scheme, or remove --info.');
    return options.scheme === undefined ? undefined : { name: 'hkdf' };
  }
  const info: Record<string, string> = {};
  for (const entry of options.info ?? []) {
    const at = entry.indexOf('=');
    const purpose = parsePurpose(at > 0 ? entry.slice(0, at) : '');
    if (Object.hasOwn(info, purpose)) throw usageError(`--info ${purpose} is given twice`);
    info[purpose] = entry.slice(at + 1);
  }
  if (Object.keys(info).length === 0)
    throw usageError(
      '--scheme hmac-sha256 requires --info',
      'Add --info heartbeat=TEXT, and another --info for each purpose that your fleet uses.',
    );
  // Two purposes with the same info string would derive the same key.
  if (new Set(Object.values(info)).size < Object.keys(info).length)
    throw usageError('two purposes have the same --info text');
  return { name: 'hmac-sha256', info };
}

function formatCreated(done: string, { name, versions, usedBy }: SecretRow): string[] {
  const version = versions.at(-1);
  const what = `${done} ${name}: version ${version?.version ?? 1}, scheme ${version?.scheme ?? 'unknown'}.`;
  return usedBy === undefined ? [what] : [what, `Used by ${usedBy.join(', ')}.`];
}
