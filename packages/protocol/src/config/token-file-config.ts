/**
 * Defines the `token_files` list in the agent's configuration. A token file is a destination to which the agent writes
 * the current version of one secret for a program. There are three forms:
 * - A directory (`path`), which contains the secret in several formats.
 * - A store (`store`), such as a secret manager or a Kubernetes Secret.
 * - A managed file (`in_place`): one of the operator's own files, in which the agent replaces only the secret.
 *
 * An entry can also specify how to reload the program (`reload-config.ts`) and how to test it (`service-config.ts`).
 */

import { type Approval, parseSecondary, SECONDARY_FORMS, type Secondary } from '@rollcall/core/internal/managed-files';
import { isServiceIdentity } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { type JwtConfig, jwtOf, jwtTable, problemsOfJwt } from './audience-config.ts';
import { type CertificateProbe, certificateProbeOf, problemsOfCertificateProbe } from './certificate-probe-config.ts';
import { accountKind, type ConfigKind, isPlainPath, oneOf, trueOrFalse } from './config-kinds.ts';
import { type ConfigList, type ItemOf, type ItemProblem, listOf } from './config-list.ts';
import { problemsOfReload, reloadOf, reloadTable, type TokenFileReload } from './reload-config.ts';
import { problemsOfService, type ServiceConfig, serviceOf, serviceTable } from './service-config.ts';
import { problemsOfStore, type StoreConfig, storeOf, storeTable } from './store-config.ts';

export { isStoreUri, parseStoreAddress, STORE_FORMS, type StoreAddress, type StoreCommands } from './store-config.ts';

export interface TokenFileConfig extends JwtConfig {
  readonly name: string;
  /**
   * The path that programs read, which the agent makes a symbolic link to a sibling directory. For a store, its URI.
   */
  readonly path: string;
  /** Set if `path` is a managed file: it belongs to a program, and the agent replaces only the secret in it. */
  readonly inPlace?: true;
  /** The locations in the managed file where the agent may write. If absent, the agent infers them. */
  readonly approval?: Approval;
  /** The file, variable or list from which the managed file's program reads a second token that it accepts. */
  readonly secondary?: Secondary;
  readonly store?: StoreConfig;
  /** The Kubernetes workloads that the agent restarts when the Secret changes. */
  readonly workloads?: readonly string[];
  /**
   * The name of a shared token, `master` for a key that is derived for this host, or an identity (see `isIdentity`).
   */
  readonly secret: string;
  /** Which key to derive if `secret` is `master`. */
  readonly purpose?: string;
  /** Instead of `purpose`: write the public keys that verify the sign-on tokens that these operators request. */
  readonly signOnFrom?: readonly string[];
  /** The mode of each file: 0o400, 0o440, 0o600 or 0o640. */
  readonly mode: number;
  /** The user that owns the files, as a name or a decimal id. The default is the user that the agent runs as. */
  readonly owner?: string;
  readonly group?: string;
  readonly reload?: TokenFileReload;
  /** Name of the variable in the file `env`. */
  readonly variable: string;
  /** The path of a template that the agent renders into the directory, under its name without the `.tmpl` suffix. */
  readonly template?: string;
  /** Set if the program that reads the file verifies the token in incoming requests. */
  readonly service?: ServiceConfig;
  readonly certificateProbe?: CertificateProbe;
  /** Set if the program verifies no tokens, so that the directory contains only the token to send. */
  readonly sendOnly?: true;
  /** Set if `rollcall run` starts the programs. With `proxy`, it also checks the tokens of their callers. */
  readonly run?: 'environment' | 'proxy';
}

/** The built-in identity for the host's own server certificate. */
export const LISTENER_IDENTITY = '/listener';
/**
 * The built-in identity for the client certificate of the host's programs. The hub does not accept this certificate.
 */
export const CALLER_IDENTITY = '/caller';

/**
 * Returns whether the `secret` of a token file is an identity, that is, a certificate with its key. Identities start
 * with a slash, which the name of a shared token cannot contain.
 */
export function isIdentity(secret: string): boolean {
  return secret.startsWith('/');
}

export const identityKind: ConfigKind<string> = {
  parse: (value) =>
    value === 'listener' || value === 'caller' ? `/${value}` : isServiceIdentity(value) ? value : undefined,
  accepts: 'must be listener, caller or /service/NAME, where NAME has 1 to 55 characters of a-z 0-9 -',
};

const name: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && /^[a-z0-9-]{1,64}$/.test(value) ? value : undefined),
  accepts: 'must be 1 to 64 characters of a-z 0-9 -',
};

const operatorNames: ConfigKind<readonly string[]> = {
  parse: (value) =>
    Array.isArray(value) && value.length > 0 && value.length <= 16 && value.every((one) => name.parse(one))
      ? value
      : undefined,
  accepts: 'must be a list of 1 to 16 operator names, such as [scheduler]',
};

const tokenFilePath: ConfigKind<string> = {
  parse: (value) =>
    isPlainPath(value) && Buffer.byteLength(lastPart(value)) <= limits.tokenFileNameBytes ? value : undefined,
  accepts: `must be an absolute path without . or .. or a trailing slash; the file name may have at most ${limits.tokenFileNameBytes} bytes`,
};

/** A file mode. YAML parses 0640 as the decimal number 640, so `640` and `0640` are both read as octal. */
const mode: ConfigKind<number> = {
  parse: (value) =>
    typeof value === 'string' || typeof value === 'number' ? modes.get(String(value).replace(/^0/, '')) : undefined,
  accepts: 'must be 0640, 0600, 0440 or 0400, so that other users cannot read the token',
};
const modes: ReadonlyMap<string, number> = new Map(
  ['640', '600', '440', '400'].map((text) => [text, Number.parseInt(text, 8)]),
);

const template: ConfigKind<string> = {
  parse: (value) => (isPlainPath(value) && /[^/]\.tmpl$/.test(value) ? value : undefined),
  accepts: 'must be an absolute path that ends with .tmpl',
};

const variable: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && /^[A-Za-z_][A-Za-z0-9_]{0,63}$/.test(value) ? value : undefined),
  accepts: 'must be the name of a variable: letters, digits and _, not starting with a digit',
};

const secondaryKind: ConfigKind<Secondary> = {
  parse: (value) => {
    const secondary = typeof value === 'string' ? parseSecondary(value) : undefined;
    return secondary?.kind === 'file' && tokenFilePath.parse(value) === undefined ? undefined : secondary;
  },
  accepts: `must be ${SECONDARY_FORMS}`,
};

export { name as nameKind, trueOrFalse };

const itemTable = {
  name: { key: 'name', kind: name, about: 'Name shown in the agent status.', example: 'web', isRequired: true },
  path: {
    key: 'path',
    kind: tokenFilePath,
    about:
      'Path at which programs read the token. The agent makes it a symbolic link to a directory that contains the token in several formats. See docs/reference/token-files.md.',
    example: '/etc/rollcall/token-files/web',
    isRequiredWithout: 'store',
  },
  inPlace: {
    key: 'in_place',
    kind: trueOrFalse,
    about:
      'Set by `rollcall service connect`: `path` is one of your own files (a managed file), in which the agent replaces only the secret. See docs/reference/managed-files.md.',
    example: 'true',
    isAlternative: true,
  },
  secondary: {
    key: 'secondary',
    kind: secondaryKind,
    about:
      'Set by `rollcall service connect --secondary`: the file, variable or list from which the program reads a second token that it accepts. See docs/reference/checks.md.',
    example: '/etc/fleet/node-token.secondary',
    isAlternative: true,
  },
  secondaryEmpty: {
    key: 'secondary_empty',
    kind: trueOrFalse,
    about:
      'Whether the secondary is empty between rotations, instead of containing the same token as the primary. The server must reject an empty token.',
    example: 'true',
    isAlternative: true,
  },
  ...storeTable,
  secret: {
    key: 'secret',
    kind: name,
    about: 'Name of the shared token.',
    example: 'fleet',
    isRequiredWithout: 'identity',
  },
  identity: {
    key: 'identity',
    kind: identityKind,
    about:
      'Instead of `secret`: write the certificate, key and trust bundle of this service identity. Every host also has two built-in identities: `listener` for a server certificate, and `caller` for a client certificate.',
    example: '/service/control-plane',
    isAlternative: true,
  },
  purpose: {
    key: 'purpose',
    kind: name,
    about: "With `secret: master`: which of this host's derived keys to write. The master key itself is never written.",
    example: 'session',
    isAlternative: true,
  },
  signOnFrom: {
    key: 'sign_on_from',
    kind: operatorNames,
    about:
      'With `secret: master`, instead of purpose: write the keys that verify sign-on tokens. Only these operators can let users sign in at this host.',
    example: '[scheduler]',
    isAlternative: true,
  },
  mode: { key: 'mode', kind: mode, about: 'Mode of each file; 0640 by default.', example: '0640' },
  owner: {
    key: 'owner',
    kind: accountKind,
    about: 'Name or id of the user that owns the files; by default the user that the agent runs as.',
    example: 'www-data',
  },
  group: {
    key: 'group',
    kind: accountKind,
    about: 'Name or id of the group that owns the files.',
    example: 'www-data',
  },
  ...reloadTable,
  variable: {
    key: 'variable',
    kind: variable,
    about: 'Name of the variable in the `env` file that the agent writes; NODE_TOKEN by default.',
    example: 'NODE_TOKEN',
  },
  template: {
    key: 'template',
    kind: template,
    about:
      'Template with {{send}}, {{accept}} and {{version}}, for programs that need a custom format. Filters can produce lists, bcrypt hashes and other forms. See docs/reference/token-files.md.',
    example: '/etc/web/tokens.conf.tmpl',
    isAlternative: true,
  },
  sendOnly: {
    key: 'send_only',
    kind: trueOrFalse,
    about:
      'For a program that sends the token and never checks it. The agent writes only the token to send, and reloads or restarts the program only when that token changes.',
    example: 'true',
    isAlternative: true,
  },
  run: {
    key: 'run',
    kind: oneOf('environment', 'proxy'),
    about:
      'Set by `rollcall run`: `proxy` if it runs with --listen, and otherwise `environment`. The agent then tracks which processes use each version.',
    example: 'environment',
    isAlternative: true,
  },
  ...serviceTable,
  ...jwtTable,
} as const;

/**
 * The settings that cannot be combined with `identity`. Among the reasons: the hub grants restart slots only for
 * tokens, and the HAProxy socket updates a map of tokens.
 */
const tokenOnly = [
  'secret',
  'purpose',
  'variable',
  'template',
  'restartUnit',
  'restartCommand',
  'reloadHaproxySocket',
  'sendOnly',
] as const;

/** The settings that only apply to a program that verifies tokens, and so conflict with `send_only`. */
const verifierOnly = ['probeUrl', 'probeCommand', 'reloadHaproxySocket'] as const;

/** The settings allowed with `run`. `rollcall run` restarts its programs itself, and takes the rest as flags. */
const withRun: ReadonlySet<string> = new Set(['name', 'path', 'secret', 'mode', 'owner', 'group', 'run', 'socket']);

/** The settings allowed with `in_place`. A managed file keeps its own format and permissions. */
const withInPlace: ReadonlySet<string> = new Set(
  ['name', 'path', 'secret', 'inPlace', 'secondary', 'secondaryEmpty', ...Object.keys(reloadTable)].filter(
    (name) => name !== 'reloadHaproxySocket',
  ),
);

/**
 * The settings allowed with `sign_on_from`. The directory contains only public keys, which a program reads for each
 * sign-on, so it needs no reload.
 */
const withSignOn: ReadonlySet<string> = new Set(['name', 'path', 'secret', 'mode', 'owner', 'group', 'signOnFrom']);

/** Parses and validates the `token_files` list, and applies the defaults. */
export const tokenFileList: ConfigList<TokenFileConfig> = listOf(itemTable, {
  maxItems: limits.tokenFilesPerHost,
  problemsOf: (item) => {
    const given = (Object.keys(itemTable) as (keyof typeof itemTable)[]).filter((name) => item[name] !== undefined);
    if (item.signOnFrom !== undefined) {
      if (item.secret !== 'master') return [{ name: 'signOnFrom', problem: 'requires secret: master' }];
      return given
        .filter((name) => !withSignOn.has(name))
        .map((name) => ({ name, problem: 'cannot be combined with sign_on_from' }));
    }
    const onlyWith = (key: string, allowed: ReadonlySet<string>) =>
      given
        .filter((name) => !allowed.has(name) || (name === 'secret' && item.secret === 'master'))
        .map((name) => ({ name, problem: `cannot be combined with ${key}` }));
    if (item.run !== undefined) return onlyWith('run', withRun);
    const secondaryProblems = problemsOfSecondary(item);
    if (secondaryProblems.length > 0) return secondaryProblems;
    if (item.inPlace) return [...onlyWith('in_place', withInPlace), ...problemsOfReload({ ...item, sendOnly: true })];
    if (item.identity !== undefined) {
      const refused = tokenOnly.filter((name) => item[name] !== undefined);
      if (refused.length > 0) return refused.map((name) => ({ name, problem: 'cannot be combined with identity' }));
    }
    return [
      ...problemsOfStore(item),
      ...problemsOfReload(item),
      ...((item.secret === 'master') === (item.purpose !== undefined)
        ? []
        : [{ name: 'secret', problem: 'purpose is required for master and not allowed for other secrets' } as const]),
      ...(item.identity === undefined ? problemsOfService(item) : problemsOfCertificateProbe(item)),
      ...problemsOfJwt(item),
      ...verifierOnly
        .filter((name) => item.sendOnly === true && item[name] !== undefined)
        .map((name) => ({
          name,
          problem: 'cannot be combined with send_only: it is for a program that checks tokens',
        })),
    ];
  },
  build: ({
    name,
    path = '',
    identity = '',
    secret = identity,
    purpose,
    mode,
    owner,
    group,
    variable,
    template,
    sendOnly,
    ...rest
  }) => {
    const reload = reloadOf(rest);
    const service = serviceOf(name, rest.run === 'proxy' ? { ...rest, probeUrl: 'rollcall run' } : rest);
    return {
      name,
      path,
      secret,
      ...(purpose === undefined ? {} : { purpose }),
      mode: mode ?? DEFAULT_MODE,
      ...(owner === undefined ? {} : { owner }),
      ...(group === undefined ? {} : { group }),
      ...(reload === undefined ? {} : { reload }),
      variable: variable ?? 'NODE_TOKEN',
      ...(template === undefined ? {} : { template }),
      ...(identity === '' ? service && { service } : certificateProbeOf(rest)),
      ...jwtOf(rest),
      ...(rest.signOnFrom && { signOnFrom: rest.signOnFrom }),
      ...(rest.run && { run: rest.run }),
      ...(sendOnly === true ? { sendOnly } : {}),
      ...(rest.inPlace === true && { inPlace: true, sendOnly: true }),
      ...(rest.secondary && {
        secondary: { ...rest.secondary, ...(rest.secondaryEmpty && { isEmptyWhenIdle: true }) },
      }),
      ...(rest.workloads && { workloads: rest.workloads }),
      ...storeOf({ name, ...(template && { template }), ...rest }),
    };
  },
  problemsOfAll: (tokenFiles) =>
    tokenFiles.flatMap((tokenFile, index) => clashes(tokenFile, index, tokenFiles.slice(0, index))),
});

const DEFAULT_MODE = 0o640;

function problemsOfSecondary(
  item: ItemOf<typeof itemTable>,
): readonly { readonly name: 'secondary' | 'secondaryEmpty'; readonly problem: string }[] {
  const { secondary, secondaryEmpty, inPlace, path } = item;
  const isFileOrVariable = secondary !== undefined && secondary.kind !== 'list';
  if (secondaryEmpty && !isFileOrVariable)
    return [{ name: 'secondaryEmpty', problem: 'requires a secondary that is a file or a variable' }];
  if (secondary === undefined) return [];
  if (!inPlace) return [{ name: 'secondary', problem: 'requires in_place' }];
  if ((item.restartUnit ?? item.restartCommand) !== undefined)
    return [{ name: 'secondary', problem: 'cannot be combined with a restart; list the unit under units instead' }];
  return secondaryFileOf(item) === path ? [{ name: 'secondary', problem: 'must be a different file from path' }] : [];
}

/** Returns the path of the secondary, if that is a file. */
export function secondaryFileOf({ secondary }: { readonly secondary?: Secondary | undefined }): string | undefined {
  return secondary?.kind === 'file' ? secondary.path : undefined;
}

/**
 * Returns the conflicts between `tokenFile`, which is at `index` in its list, and the `earlier` ones: the same name,
 * socket or listen address, a shared secondary file, or overlapping paths. Two entries may have the same managed file
 * if they are for different secrets.
 */
export function clashes(
  tokenFile: TokenFileConfig,
  index: number,
  earlier: readonly TokenFileConfig[],
): readonly ItemProblem[] {
  const sameName = earlier.some(({ name }) => name === tokenFile.name);
  const own = tokenFile.service;
  const sameSocket = earlier.some(({ service }) => service !== undefined && service.socket === own?.socket);
  const sameListen = earlier.some(({ service }) => service?.listen !== undefined && service.listen === own?.listen);
  const pathsOverlap = earlier.some(({ path, store, inPlace, secret }) => {
    if (inPlace && tokenFile.inPlace) return path === tokenFile.path && secret === tokenFile.secret;
    return store ? path === tokenFile.path : isWithin(path, tokenFile.path) || isWithin(tokenFile.path, path);
  });
  const usesSecondaryOf = (owner: TokenFileConfig, other: TokenFileConfig): boolean =>
    owner.secondary?.kind === 'file' && [other.path, secondaryFileOf(other)].includes(owner.secondary.path);
  const sameSecondary = earlier.some((one) => usesSecondaryOf(one, tokenFile) || usesSecondaryOf(tokenFile, one));
  return [
    ...(sameSecondary ? [{ index, name: 'path', problem: 'the secondary of a token file cannot be shared' }] : []),
    ...(sameName ? [{ index, name: 'name', problem: 'another token file has this name' }] : []),
    ...(pathsOverlap
      ? [{ index, name: tokenFile.store ? 'store' : 'path', problem: 'overlaps another token file' }]
      : []),
    ...(sameSocket ? [{ index, name: 'socket', problem: 'another token file has this socket' }] : []),
    ...(sameListen ? [{ index, name: 'listen', problem: 'another token file has this address' }] : []),
  ];
}

/** Whether `path` is `directory` or inside it. */
export function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(directory.endsWith('/') ? directory : `${directory}/`);
}

function lastPart(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}
