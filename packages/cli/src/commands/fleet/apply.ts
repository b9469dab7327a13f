/**
 * `rollcall apply` and `rollcall export`. A fleet file declares the hub's setup: its secrets, policies, assignments,
 * pools, identities and operators. It contains no secret values, so `apply` reads the values of new secrets from
 * `--import` and `--env-file`. `export` prints the hub's current setup in the same format.
 */
import { join } from 'node:path';
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { type FleetFile, findNamed } from '@rollcall/core/internal/fleet-file';
import { limits } from '@rollcall/core/limits';
import { tooLarge, unreadableFile } from '@rollcall/core/text';
import { type ConfigSource, routes } from '@rollcall/protocol';
import type { FirstValue, ReadFleetFile, SetupPlan } from '@rollcall/protocol/internal/fleet-file';
import { openImportedCredential } from '../../credentials/credential-file.ts';
import { readImportedValue } from '../../credentials/imported-value.ts';
import { readPlainText } from '../../input/input-file.ts';
import { formatApplied, formatDryRun, formatPlan } from '../../output/apply.ts';
import type { YesOptions } from '../../questions/confirm-change.ts';
import { warnOfLikelyKey } from '../../questions/likely-key.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Result, type Verb, yesOption } from '../../verb.ts';
import { listWithVariables, readEnvValues, withoutVariables } from './apply-env-file.ts';

interface ApplyOptions extends YesOptions {
  readonly file: string;
  readonly dryRun?: boolean;
  readonly prune?: boolean;
  readonly import?: readonly string[];
  readonly envFile?: string;
  readonly weak?: boolean;
}

export const applyVerb: Verb = defineVerb<ApplyOptions>({
  usage: 'apply',
  summary: 'Make the hub match a fleet file',
  details:
    'The file declares secrets, policies, assignments, pools, identities and operators. The hub applies either all changes or none. Each change requires the same role as the command that would make that change on its own.',
  examples: [
    'rollcall apply --file fleet.yaml --dry-run',
    'rollcall apply --file fleet.yaml --env-file app.env',
    'rollcall apply --file fleet.yaml --import app-db=./login.txt',
    'rollcall apply --file fleet.yaml --prune',
  ],
  options: [
    {
      flags: '-f, --file <file>',
      description: 'fleet file, a directory of them, or - for standard input',
      required: true,
    },
    { flags: '--dry-run', description: 'only show the changes; exit 3 if the hub differs' },
    { flags: '--prune', description: 'also remove entries that are missing from a section that the file contains' },
    {
      flags: '--import <secret=file...>',
      description:
        'read the value of a new secret from a file; FILE#VARIABLE reads one variable of an environment file',
    },
    {
      flags: '--env-file <file>',
      description: 'environment or configuration file that sets the `variables` that new secrets declare',
    },
    { flags: '--weak', description: 'allow guessable values (under 22 characters)' },
    yesOption,
  ],
  run: async (context, _args, options) => {
    // Other commands start faster without the YAML parser.
    const { readFleetFile } = await import('@rollcall/protocol/internal/fleet-file');
    const read = readFleetFile(await readSources(context, options.file), options);
    for (const note of read.notes) context.progress(`note: ${note}`);
    return apply(context, read, options).catch((error: unknown) => {
      throw withLines(error, read);
    });
  },
});

export const exportVerb: Verb = defineVerb<{ readonly schema?: boolean }>({
  usage: 'export',
  summary: 'Print the setup of the hub as a fleet file',
  details: 'The file contains no secret values or tokens. Applying it changes nothing.',
  examples: ['rollcall export > fleet.yaml', 'rollcall export --schema > fleet.schema.json'],
  options: [{ flags: '--schema', description: 'print the JSON Schema of fleet files; needs no hub' }],
  run: async (context, _args, { schema }) => {
    const { renderFleetSchema, writeFleetFile } = await import('@rollcall/protocol/internal/fleet-file');
    if (schema) return { json: JSON.parse(renderFleetSchema()), text: [renderFleetSchema().trimEnd()] };
    const file = await context.hub().call(routes.exportSetup);
    return { json: file, text: [writeFleetFile(file)] };
  },
});

/**
 * Reads one fleet file, or the YAML and JSON files directly in a directory, except hidden files and schemas. The files
 * of a directory together must fit the size limit of one file. Throws `usage` if the directory has none.
 */
async function readSources(context: Context, path: string): Promise<ConfigSource[]> {
  const { files, configFiles } = context.io;
  const isDirectory = async (file: string): Promise<boolean> =>
    (await files.stat(file).catch(() => undefined))?.kind === 'directory';
  const maxBytes = limits.configFileMaxBytes;
  if (path === '-' || !(await isDirectory(path)))
    return [{ file: path, text: await readPlainText(context, path, maxBytes) }];
  const sources: ConfigSource[] = [];
  let size = 0;
  for (const name of (await configFiles.list(path)).filter((one) => !one.startsWith('.')).sort()) {
    const file = join(path, name);
    if (await isDirectory(file)) context.progress(`note: ${file} is a directory, and is not read`);
    else if (/(?<!\.schema)\.(?:ya?ml|json)$/i.test(name)) {
      const text = await readPlainText(context, file, maxBytes);
      size += text.length;
      if (size > maxBytes) throw unreadableFile(path, tooLarge(), maxBytes);
      sources.push({ file, text });
    }
  }
  if (sources.length > 0) return sources;
  throw usageError(
    `${path} contains no fleet file`,
    'Specify a .yaml, .yml or .json file, or a directory that contains such files.',
  );
}

/**
 * Asks the hub to plan the changes, reads the values of new secrets, and applies the file. With `--dry-run`, only
 * prints the plan, and exits 3 if the hub differs. Asks for confirmation before `--prune` removes anything. Throws
 * `fleet_file_invalid` if the hub finds mistakes in the file.
 */
async function apply(context: Context, read: ReadFleetFile, options: ApplyOptions): Promise<Result> {
  const { locate } = read;
  const file = withoutVariables(read.file);
  const { view } = context;
  const { prune = false, dryRun = false } = options;
  const imports = parseImports(options.import ?? [], file);
  const plan = await context.hub().call(routes.planSetup, { body: { file, prune } });
  const { changes, kept, mistakes, obstacles, dependents, removals } = plan;
  if (mistakes.length > 0) throw new RollcallError('fleet_file_invalid', { problems: locate(mistakes) });
  const inEnvFile = listWithVariables(read.file).filter((name) => !imports.has(name));
  const given = [...imports.keys(), ...(options.envFile === undefined ? [] : inEnvFile)];
  const needsValue = plan.needsValue.filter((name) => !given.includes(name));
  const json = { changes, kept, dependents, needsValue, obstacles: locate(obstacles) };
  const unread = given.filter((name) => !isNew(plan, name));
  const notes = unread.map((name) => `note: ${name} already exists, so its value is not changed`);
  const hasDrift = changes.length > 0 || kept.some(({ path }) => isDeclared(file, path));
  if (dryRun || changes.length === 0)
    return { json, notes, text: formatDryRun(json, view), exit: dryRun && hasDrift ? 3 : 0 };

  const values = await readEnvValues(
    context,
    read,
    inEnvFile.filter((name) => isNew(plan, name)),
    options.envFile,
  );
  for (const [name, path] of imports) if (isNew(plan, name)) values.push(await readValue(context, file, name, path));
  const willBeRefused = obstacles.length + needsValue.length > 0;
  const needsConfirmation = prune && removals !== undefined && !options.yes;
  if (needsConfirmation && !willBeRefused) {
    context.io.stderr.write(`${formatPlan(plan, view).join('\n')}\n`);
    await context.confirm('Apply these changes?', options);
  }
  // If the question was skipped because a refusal is expected, do not tell the hub that the removals are confirmed.
  const confirmed = removals !== undefined && !(needsConfirmation && willBeRefused) && { removals };
  const body = {
    file,
    prune,
    values: options.weak ? values.map((one) => ({ ...one, weak: true })) : values,
    ...confirmed,
  };
  const applied = await context.hub().call(routes.applySetup, { body });
  for (const found of applied.likelyKeys ?? []) warnOfLikelyKey(context, found.secret, found);
  return { json: { ...json, ...applied }, notes, text: formatApplied({ ...applied, dependents }, view) };
}

/**
 * Parses `--import SECRET=FILE` into a map from secret to file. Throws `usage` for a malformed argument, or a secret
 * that is undeclared or repeated. The error does not quote the argument, which may be a secret value typed by mistake.
 */
function parseImports(given: readonly string[], { secrets }: FleetFile): Map<string, string> {
  const imports = new Map<string, string>();
  for (const text of given) {
    const [, name = '', path = ''] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
    if (findNamed(secrets, name) === undefined || imports.has(name))
      throw usageError(
        '--import must be SECRET=FILE',
        'SECRET must be declared in the fleet file, and can be imported only once.',
      );
    imports.set(name, path);
  }
  return imports;
}

/**
 * Whether the file declares the secret, pool or other entry that the path belongs to. An extra setting on a declared
 * entry counts as drift. An entry that the file omits entirely does not, because it may belong to another file.
 */
function isDeclared(file: FleetFile, [section, name = '']: readonly string[]): boolean {
  return Object.hasOwn(file[section as Exclude<keyof FleetFile, 'version'>] ?? {}, name);
}

/** Whether the plan creates this secret. */
function isNew({ changes }: SetupPlan, secret: string): boolean {
  return changes.some(({ action, path }) => action === 'add' && path.join(' ') === `secrets ${secret}`);
}

/** Reads the first value of a new secret from `given`, which is `FILE` or `FILE#VARIABLE`. */
async function readValue(context: Context, { secrets }: FleetFile, secret: string, given: string): Promise<FirstValue> {
  const [, envFile = '', variable] = /^(.+)#([A-Za-z_]\w{0,63}(?:,[A-Za-z_]\w{0,63})*)$/s.exec(given) ?? [];
  const source = variable === undefined ? { file: given } : { envFile, variable };
  try {
    const { issuer, used_by: usedBy } = findNamed(secrets, secret) ?? {};
    if (issuer !== undefined) {
      const credential = await openImportedCredential(context, secret, { ...source, issuer, usedBy });
      return { secret, value: encodeBase64url(utf8(await credential.read())) };
    }
    const value = encodeBase64url(await readImportedValue(context, secret, source));
    return { secret, value, ...(variable !== undefined && secret !== 'master' && { variable }) };
  } catch (error) {
    if (!isRollcallError(error) || error.code === 'credential_ambiguous') throw error;
    // Drop the path from the error, because it may be a secret value typed by mistake. Replace the hint, which refers
    // to the flags of `secret import`.
    const { file: _file, ...details } = error.details;
    const hint = `Pass \`--import ${secret}=FILE\` for a file with only the value, or \`--import ${secret}=FILE#VARIABLE\` for an environment file.`;
    throw new RollcallError(error.code, { ...details, hint });
  }
}

/** Adds the file and line to each problem in an error from the hub. Returns errors without `paths` unchanged. */
function withLines(error: unknown, { locate }: ReadFleetFile): unknown {
  if (!isRollcallError(error)) return error;
  const { paths, problems = [] } = error.details as Partial<Record<'paths' | 'problems', readonly string[]>>;
  if (paths === undefined) return error;
  const problemsWithPaths = problems.map((text, at) => ({ text, path: paths[at]?.split('\t') ?? [] }));
  return new RollcallError(error.code, { problems: locate(problemsWithPaths) });
}
