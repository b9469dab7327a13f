/**
 * Parses and validates the flags of `rollcall run`, which starts a program and passes it secrets. This happens before
 * anything is registered or started, and invalid flags throw `usage`.
 * With `--restart`, `--listen` or `--hold`, the program is a "daemon", which is restarted for each new version.
 * Otherwise it is a "job", which runs once. `--hold` holds requests during a restart, and `--listen` also checks their
 * token.
 */
import { basename, resolve } from 'node:path';
import { BUDGET_PATTERN, DEFAULT_BUDGET } from '@rollcall/core/internal/run';
import { parseListenAddress, tokenFileList } from '@rollcall/protocol';
import type { Address, Port, RunPlan } from '@rollcall/run/internal/launch';
import { durationOption } from '../input/time-option.ts';
import type { AgentChoice } from '../services/local-agent.ts';
import { usageError } from '../usage-error.ts';

/**
 * The `proxy` flags require `--listen`, the `port` flags require `--listen` or `--hold`, and the `daemon` flags require
 * a daemon. `Texts` take one value, and `Lists` can be repeated.
 */
const proxyTexts = ['acceptFile', 'tlsCert', 'tlsKey', 'tlsIdentity'] as const;
const proxyLists = [
  'header',
  'basicUser',
  'queryParameter',
  'cookie',
  'bodyField',
  'hmacHeader',
  'exemptPath',
  'trustedProxy',
] as const;
const portTexts = ['holdLimit', 'holdTimeout'] as const;
const portLists = ['to', 'readyPath'] as const;
const daemonTexts = ['name', 'maxUnavailable', 'startTimeout', 'reencrypt', 'verify'] as const;
type TextFlag = (typeof proxyTexts | typeof portTexts | typeof daemonTexts)[number];
type ListFlag = (typeof proxyLists | typeof portLists)[number] | 'secret' | 'listen' | 'hold';

export interface RunOptions
  extends AgentChoice,
    Partial<Readonly<Record<TextFlag, string> & Record<ListFlag, readonly string[]>>> {
  readonly install?: string;
  readonly restart?: boolean;
  readonly sharePort?: boolean;
  readonly jwt?: boolean;
  readonly template?: string;
  readonly grant?: string;
  readonly drainTimeout?: string;
}

/** One parsed `--secret` flag. */
export interface WantedSecret {
  readonly secret: string;
  /** The environment variable from `VARIABLE=NAME`, if one was given. */
  readonly variable: string | undefined;
  /** The version from `NAME@VERSION`. */
  readonly pinned?: number;
  /** The path from `--accept-file`. If it is set, `secret` is the path of a file in a mounted Kubernetes Secret. */
  readonly acceptPath?: string;
  /** The service's name and TLS identity. Set only for the secret that `--listen` checks, which is the first one. */
  readonly service?: { readonly name: string; readonly identity: string | undefined };
}

/** The Unix user or group that `--grant` allows to read a secret. */
export interface Grant {
  readonly owner?: string;
  readonly group?: string;
}

export const DEFAULTS = { timeout: '30s', holdTimeout: '90s', holdLimit: '1000' } as const;
const MAX_TIMEOUT_MS = 86_400_000;
const NAME_CHARACTERS = 64;

/**
 * Parses each `--secret [VARIABLE=]NAME[@VERSION]`, and checks that the flags fit together. Throws `usage` if there is
 * no secret, for an invalid name or combination, for the master key, and for a daemon that requests a version.
 */
export function readSecrets(options: RunOptions): WantedSecret[] {
  const { listen, tlsIdentity: identity } = options;
  if (options.secret === undefined)
    throw usageError('--secret is missing', 'Specify a secret: `rollcall run --secret NAME -- PROGRAM`.');
  checkCombination(options);
  check('identity', '--tls-identity', identity);
  check('name', '--name', options.name);
  return options.secret.map((text, at) => {
    const [, variable, named = ''] = /^(?:([^=]*)=)?(.*)$/s.exec(text) ?? [];
    const hint = 'Write --secret NAME or --secret VARIABLE=NAME.';
    check('variable', 'the text before =', variable, hint);
    if (named.startsWith('/') || options.acceptFile !== undefined)
      return { secret: named, variable, acceptPath: readAcceptFile(options, named) };
    const [, secret = '', version] = /^(.*?)(?:@([1-9]\d{0,4}))?$/s.exec(named) ?? [];
    check('secret', 'the name of a secret', secret, hint);
    if (secret === 'master')
      throw usageError('programs cannot get the master key', 'Specify a shared token, a database login or an API key.');
    if (version !== undefined && isDaemon(options))
      throw usageError(
        'only a job can request a specific version',
        'Remove @VERSION. A daemon always gets the current versions.',
      );
    if (version !== undefined) return { secret, variable, pinned: Number(version) };
    if (at > 0 || listen === undefined) return { secret, variable };
    return { secret, variable, service: { name: serviceNameOf(options), identity } };
  });
}

function checkCombination(options: RunOptions): void {
  const { listen, hold } = options;
  if (listen !== undefined && hold !== undefined)
    throw usageError(
      'specify either --listen or --hold',
      '--listen checks the token of each request, and --hold does not.',
    );
  const needs = [
    [[...proxyTexts, ...proxyLists, 'jwt', 'sharePort'], listen !== undefined, '--listen'],
    [[...portTexts, ...portLists], (listen ?? hold) !== undefined, '--listen or --hold'],
    [daemonTexts, isDaemon(options), '--restart, --listen or --hold'],
  ] as const;
  for (const [keys, isMet, needed] of needs) {
    const stray = isMet ? undefined : keys.find((key) => options[key] !== undefined);
    if (stray !== undefined)
      throw usageError(`--${stray.replaceAll(/[A-Z]/g, '-$&').toLowerCase()} requires ${needed}`);
  }
}

/**
 * Returns the `--reencrypt` and `--verify` commands for an encryption key, or `undefined` if neither is given. Throws
 * `usage` unless both are given, with `--name` and without `--accept-file`.
 */
export function readKeyCommands({ reencrypt, verify, acceptFile, name }: RunOptions): RunPlan['keyCommands'] {
  if (reencrypt === undefined && verify === undefined) return undefined;
  if (acceptFile !== undefined) throw usageError('--reencrypt needs an agent on this host', 'Remove --accept-file.');
  // The hub tracks encrypted data by service name. The default name could be shared, as by all programs that start
  // through `python3`.
  if (name === undefined)
    throw usageError('--reencrypt requires --name', 'Specify the service that owns the encrypted data: --name web.');
  if (reencrypt?.trim() && verify?.trim()) return { reencrypt, verify };
  throw usageError(
    '--reencrypt and --verify each need a command',
    'Give both: one that rewrites all data with the new key, and one that fails unless it can decrypt all data.',
  );
}

/**
 * Returns the absolute path from `--template`, or `undefined` without that flag. Throws `usage` if no argument of the
 * program contains `{template}`.
 */
export function readTemplatePath({ template }: RunOptions, args: readonly string[]): string | undefined {
  if (template === undefined) return undefined;
  if (args.some((text) => text.includes('{template}'))) return resolve(template);
  throw usageError(
    '--template requires {template} in the arguments of the program',
    'Put {template} where the program expects the path of the rendered file: `-- PROGRAM --config {template}`.',
  );
}

/** Returns whether the flags make the program a daemon, rather than a job. */
export function isDaemon({ restart, listen, hold }: RunOptions): boolean {
  return restart === true || (listen ?? hold) !== undefined;
}

/**
 * Returns whether the program is restarted, its service name, and its restart budget (how many instances may be
 * unavailable at once). Throws `usage` for an invalid `--max-unavailable`.
 */
export function readService(options: RunOptions, program: string): Pick<RunPlan, 'restarts' | 'service' | 'budget'> {
  const { maxUnavailable: budget = DEFAULT_BUDGET } = options;
  if (!BUDGET_PATTERN.test(budget))
    throw usageError(
      '--max-unavailable must be a number from 1 to 99999, or a percentage from 1% to 100%',
      'Write --max-unavailable 2 or --max-unavailable 25%.',
    );
  return { restarts: isDaemon(options), service: serviceNameOf(options, program), budget };
}

/**
 * Returns `--name` if given, otherwise `port-PORT` for a program with a port, and otherwise the program's file name.
 */
function serviceNameOf({ name, listen, hold }: RunOptions, program = ''): string {
  if (name !== undefined) return name;
  // Use the last address, because grants from 0.4.0 are named after it.
  const address = (listen ?? hold)?.at(-1);
  if (address !== undefined) return `port-${readListen(listen ? '--listen' : '--hold', address).port}`;
  return toServiceName(basename(program));
}

/** Converts text to a valid service name: lowercase letters and digits, joined by hyphens. Falls back to `program`. */
export function toServiceName(text: string): string {
  const words = text.toLowerCase().match(/[a-z0-9]+/g) ?? ['program'];
  return words.join('-').slice(0, NAME_CHARACTERS).replace(/-$/, '');
}

/** Returns the absolute path from `--accept-file`. Throws `usage` unless the flags are valid for a mounted Secret. */
function readAcceptFile(options: RunOptions, path: string): string {
  const { acceptFile, secret, grant, name, maxUnavailable, tlsIdentity } = options;
  if (!acceptFile || !path.startsWith('/') || secret?.length !== 1)
    throw usageError(
      'a mounted Secret needs --listen, --accept-file and exactly one --secret with a full path',
      'Write --secret API_TOKEN=/secret/API_TOKEN --accept-file /secret/accept.',
    );
  if ((grant ?? name ?? maxUnavailable ?? tlsIdentity) !== undefined)
    throw usageError(
      '--grant, --name, --max-unavailable and --tls-identity need an agent on this host',
      'Leave them out for a mounted Secret.',
    );
  return resolve(acceptFile);
}

/** Parses `--grant USER` or `--grant :GROUP`. Throws `usage` for an invalid name. */
export function readGrant(text: string): Grant {
  const grant = text.startsWith(':') ? { group: text.slice(1) } : { owner: text };
  check('owner', '--grant', grant.owner ?? grant.group);
  return grant;
}

/**
 * Returns whether `--grant` accepts this name. A user may have no name, or an unsupported one such as
 * `ada@example.com`.
 */
export function isAccount(name: string): boolean {
  return tokenFileList.items['owner']?.kind.parse(name) !== undefined;
}

/** Parses a duration flag into milliseconds. Throws `usage` if it is invalid or longer than 24 hours. */
export function readTimeout(flag: string, text: string = DEFAULTS.timeout): number {
  const ms = durationOption(flag, text);
  if (ms > MAX_TIMEOUT_MS) throw usageError(`${flag} must be at most 24h`);
  return ms;
}

/**
 * Parses an address to listen on. The result has no `host` if only a port is given. Throws `usage` if it is invalid.
 */
export function readListen(flag: string, text: string): Port['listen'] {
  const { host, port } = readAddress(flag, text);
  return /^:?\d+$/.test(text) ? { port } : { host, port };
}

/**
 * Parses `HOST:PORT`, `:PORT` or `PORT`, where the host defaults to 127.0.0.1. Throws `usage` if it is invalid or the
 * port is 0.
 */
export function readAddress(flag: string, text: string): Address {
  try {
    const address = parseListenAddress(text.replace(/^:?(?=\d+$)/, '127.0.0.1:'));
    if (address.port > 0) return address;
  } catch {
    // The error below names the flag.
  }
  throw usageError(`${flag} must be HOST:PORT or :PORT`);
}

/**
 * Validates a flag's value with the rule for the token file setting `key` in the agent's configuration. Throws `usage`,
 * beginning with `what`, if it is invalid. An `undefined` value passes.
 */
export function check(key: string, what: string, value: unknown, hint?: string): void {
  const kind = Object.values(tokenFileList.items).find((row) => row.key === key)?.kind;
  if (value !== undefined && kind?.parse(value) === undefined) throw usageError(`${what} ${kind?.accepts}`, hint);
}
