/**
 * `rollcall hub init`: creates a hub's database and keys. If needed, it records their locations in a configuration file
 * so that later commands find them, but it never changes an existing file. With `--start`, it also starts the hub.
 *
 * The key-encryption key (`kekFile`) encrypts the secrets in the database. The root key certifies the hub's signing
 * key, and the operator must move it offline.
 */

import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { flagName, hubConfigTable, readHubConfig, routes, shellWord } from '@rollcall/protocol';
import { readConfigSource } from '../../config/config-source.ts';
import { describeFailure, formatBlocked } from '../../failure.ts';
import { loadHub } from '../../optional-package.ts';
import { formatFields, type View } from '../../output/page.ts';
import type { HubPackage, Io } from '../../ports.ts';
import { type DaemonPlace, findDaemon, type StartedAs, startedFields } from '../../setup/daemon.ts';
import {
  configBeside,
  DEFAULT_HUB_CONFIG,
  DEFAULT_HUB_DIR,
  DEFAULT_KEK_FILE,
  databaseOptions,
  namedHubDir,
  storageSettings,
} from '../../setup/hub-config.ts';
import { assertRoot, hasOwnConfig, renderConfig } from '../../setup/own-config.ts';
import { usageError } from '../../usage-error.ts';
import { type Context, defineVerb, type Verb } from '../../verb.ts';

/** How long `--start` waits for the hub to answer. */
const START_MS = 60_000;
/** The settings that this command writes to the configuration file. */
const recordedSettings = ['dir', ...storageSettings] as const;

type InitResult = Awaited<ReturnType<HubPackage['initHub']>>;
type Storage = { readonly dir: string } & { readonly [Name in (typeof storageSettings)[number]]?: string | undefined };

interface InitOptions extends Partial<Storage> {
  readonly listen?: string;
  readonly trustDomain?: string;
  readonly rootKeyFile?: string;
  readonly kms?: string;
  readonly start?: boolean;
}

export const init: Verb = defineVerb<InitOptions>({
  usage: 'init',
  summary: 'Create a hub',
  details:
    'Creates the hub’s database, keys and certificate authority. Refuses to write a private key into a Git work tree.',
  examples: [
    'rollcall hub init --listen 10.0.0.5:7443 --start',
    'rollcall hub init --dir ./hub --trust-domain fleet.example.org',
  ],
  options: [
    {
      flags: '--start',
      description:
        'also start the hub, as the package’s systemd unit if possible, and otherwise as a background process',
    },
    {
      flags: '--dir <dir>',
      description: `data directory; must be new or empty (default: $ROLLCALL_DIR or ${DEFAULT_HUB_DIR})`,
    },
    { flags: '--listen <host:port>', description: 'address that hosts connect to (default: 127.0.0.1:7443)' },
    { flags: '--trust-domain <name>', description: 'SPIFFE trust domain (default: rollcall.internal)' },
    {
      flags: '--kek-file <file>',
      description: `where to write the key-encryption key (default: ${DEFAULT_KEK_FILE}, or DIR.kek with --dir)`,
    },
    {
      flags: '--root-key-file <file>',
      description:
        'where to write the offline root key; the CA root goes to FILE.ca.pem (default: next to DIR, or in ~/.local/state/rollcall if DIR is in the working directory)',
    },
    {
      flags: '--kms <uri>',
      description: 'KMS key that wraps the key-encryption key; also writes an offline recovery key',
    },
    ...databaseOptions,
    { flags: '--trust-record <file>', description: 'file used to detect a restored database (default: in DIR)' },
  ],
  run: async (context, _args, options) => {
    const { io, view } = context;
    const { listen, trustDomain, start = false } = options;
    const namedDir = namedHubDir(io, options);
    const storage = chooseStorage(namedDir, options);
    const isStandard = storage.dir === DEFAULT_HUB_DIR && storage.kekFile === DEFAULT_KEK_FILE;
    const file = isStandard || namedDir === undefined ? DEFAULT_HUB_CONFIG : configBeside(storage.dir);
    const hub = await loadHub(io);
    if (namedDir === undefined) {
      assertRoot(io, '--dir');
      // Create the configuration directory first. Writing the key would create it as a private directory, but other
      // users need to read token files in it.
      await io.configFiles.makeDirectory(dirname(file));
    }
    const problems = await compareWithFile(context, file, storage);
    if (start && problems !== undefined && problems.length > 0) throw new RollcallError('config_invalid', { problems });
    const rootKeyFile = options.rootKeyFile ?? defaultRootKeyFile(namedDir ?? storage.dir, io);
    const created = await hub.initHub({ ...storage, listen, trustDomain, rootKeyFile, kms: options.kms });

    // The keys exist now, so every result from here on, including a failure, must say where they are.
    const needsConfigFile =
      start || problems !== undefined || storageSettings.some((name) => storage[name] !== undefined);
    const config = needsConfigFile && (await recordSettings(io, file, storage, problems)) ? file : undefined;
    // The flags with which `hub start` finds the configuration file.
    const found = config === DEFAULT_HUB_CONFIG ? [] : ['--dir', storage.dir];
    // If the existing file describes another hub, suggest --kek-file, which makes `hub start` ignore that file.
    const kekFile = problems === undefined ? storage.kekFile : (storage.kekFile ?? created.kekFile);
    const flags = config === undefined ? flagsOf({ ...storage, kekFile }) : found;
    if (config === undefined && problems !== undefined)
      context.progress(`note: ${printable(file)} does not describe this hub, and was not changed`);
    const hasUnit =
      isStandard && config !== undefined && (await io.machine.hasUnit('rollcall-hub.service').catch(() => false));
    const command = hasUnit
      ? 'systemctl enable --now rollcall-hub'
      : ['rollcall hub start', ...flags.map(shellWord)].join(' ');
    // Environment variables would override the configuration file, so repeat its settings as flags.
    const place = {
      dir: storage.dir,
      flags: [...flagsOf(storage), ...(config === undefined ? [] : ['--config', config])],
      isStandard: hasUnit,
    };
    const { started, ...failed } = start ? await startHub(context, place, command) : {};
    const next = [
      ...(started === undefined ? [command] : []),
      ...(storage.dir === DEFAULT_HUB_DIR
        ? []
        : [`export ROLLCALL_HUB=${shellWord(`unix:${created.operatorSocket}`)}`]),
      "rollcall host join-token --hosts 'web-[1-3]' --token-out join-token",
      'rollcall secret import --env-file FILE --ask',
    ];
    const text = [...formatCreated(created, config, started, view), 'Next:', ...next.map((line) => `  ${line}`)];
    if (failed.failure !== undefined) text.push('', ...formatBlocked(describeFailure(failed.failure), view));
    return { json: { ...created, config, ...started }, text, ...failed };
  },
});

/** Returns the locations of the hub's data. Paths are absolute, because the hub may start in another directory. */
function chooseStorage(namedDir: string | undefined, options: InitOptions): Storage {
  const { database, databasePasswordFile } = readHubConfig(
    undefined,
    {},
    { database: options.database, 'database-password-file': options.databasePasswordFile },
  );
  const absolute = (path: string | undefined): string | undefined => path && resolve(path);
  const dir = resolve(namedDir ?? DEFAULT_HUB_DIR);
  const isForUnit = namedDir === undefined || (dir === DEFAULT_HUB_DIR && options.start === true);
  return {
    dir,
    kekFile: absolute(options.kekFile) ?? (isForUnit ? DEFAULT_KEK_FILE : undefined),
    trustRecord: absolute(options.trustRecord),
    database,
    databasePasswordFile: absolute(databasePasswordFile),
  };
}

/**
 * Returns where to write the root key, or `undefined` for the hub's default, which is next to the data directory. That
 * default is unsafe in a working directory, which people archive and share. So if `dir` is relative, or directly in the
 * working directory, the key goes to the user's state directory. The timestamp separates hubs whose directories have
 * the same name. Throws `usage` if the user's state directory is unknown.
 */
function defaultRootKeyFile(dir: string, { env, clock }: Io): string | undefined {
  if (isAbsolute(dir) && dirname(dir) !== resolve()) return undefined;
  const state = env['XDG_STATE_HOME'] || (env['HOME'] && join(env['HOME'], '.local', 'state'));
  if (!state) throw usageError('HOME is not set', 'Choose a location for the root key with --root-key-file.');
  return join(state, 'rollcall', `${basename(resolve(dir))}-${clock.now()}.root-key`);
}

/**
 * Returns the reasons why the configuration file does not describe this hub, which is an empty list if it does. Returns
 * `undefined` if there is no such file.
 */
async function compareWithFile(context: Context, file: string, storage: Storage): Promise<string[] | undefined> {
  try {
    if (!(await hasOwnConfig(context.io, file))) return undefined;
    const settings = readHubConfig(await readConfigSource(context, file), {}, {});
    const differing = recordedSettings
      .filter((name) => settings[name] !== storage[name])
      .map((name) => hubConfigTable[name]);
    return differing.map((row) => `${file}: ${row.key}: must be the same as --${flagName(row)}`);
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    return [error.details['problems'] ?? `${file}: cannot be read`].flat().map(String);
  }
}

/**
 * Writes the configuration file unless it exists, and returns whether the file now describes the hub. If it does not,
 * for example in a read-only directory, the hub must be started with flags. `problems` comes from `compareWithFile`.
 */
async function recordSettings(
  io: Io,
  file: string,
  storage: Storage,
  problems: readonly string[] | undefined,
): Promise<boolean> {
  // An existing file is never changed.
  if (problems !== undefined) return problems.length === 0;
  const settings = Object.fromEntries(recordedSettings.map((name) => [hubConfigTable[name].key, storage[name]]));
  return io.configFiles.put({ path: file, text: renderConfig(settings) }).then(
    () => true,
    () => false,
  );
}

function flagsOf(storage: Storage): string[] {
  return recordedSettings.flatMap((name) => {
    const value = storage[name];
    return value === undefined ? [] : [`--${flagName(hubConfigTable[name])}`, value];
  });
}

/**
 * Starts the hub and waits until it answers. Returns a `start_failed` error instead of throwing it, so that the caller
 * can still print where the keys are. `command` is the command to suggest for another attempt.
 */
async function startHub(
  context: Context,
  place: DaemonPlace,
  command: string,
): Promise<{ readonly started?: StartedAs; readonly failure?: RollcallError }> {
  try {
    const client = context.hub({ dir: place.dir });
    const daemon = await findDaemon(context.io, 'hub', place);
    const started = await daemon.start();
    const answers = (): Promise<boolean> =>
      client.call(routes.hubStatus).then(
        () => true,
        () => false,
      );
    if (await daemon.waitUntil(answers, START_MS)) return { started };
    throw new RollcallError('start_failed', { problems: ['timed out'], log: daemon.log });
  } catch (cause) {
    const { details, message } = describeFailure(cause);
    const hint = `The hub was created. Fix the problem, then run \`${command}\`.`;
    return { failure: new RollcallError('start_failed', { problems: [message], ...details, hint }, { cause }) };
  }
}

function formatCreated(
  created: InitResult,
  config: string | undefined,
  started: StartedAs | undefined,
  view: View,
): string[] {
  const paths = (...files: string[]): string[] => files.map((file) => `  ${printable(file)}`);
  return [
    view.style.bold(started === undefined ? 'Created the hub.' : 'Created and started the hub.'),
    ...formatFields(
      [
        ['for hosts', created.listen],
        ['data', created.dir],
        ...(config === undefined ? [] : [['settings', config] as const]),
        ...startedFields(started),
      ],
      view,
    ),
    '',
    view.style.warn('Move these root keys to offline storage now. They can impersonate the hub:'),
    ...paths(created.offlineKeyFile, created.certificateRootFile),
    created.recoveryKeyFile === undefined
      ? 'Back up this key separately. The hub cannot read its data without it:'
      : 'Move this recovery key offline too. It decrypts all backups, without the KMS:',
    ...paths(created.recoveryKeyFile ?? created.kekFile),
    '',
  ];
}
