/**
 * Formats the files of a token directory, from which programs read a secret. Each file suits one kind of reader:
 * - `send`, `version` and `env`: the token to send, its version number, and the token as shell variables.
 * - `accept`: every accepted token, one per line.
 * - `tokens.json`: the accepted tokens and digests of disabled ones, for Rollcall's libraries and its wrapper
 *   (`rollcall run`).
 * - `nginx.map`, `caddy.map` and `haproxy.map`: lookup tables from a request's credential to its version.
 *
 * `project-assignment.ts` selects the files that a particular directory gets.
 */

import { hash } from 'node:crypto';
import { utf8 } from '@rollcall/core/bytes';
import { quoteForShell, sentTextOf } from '@rollcall/core/internal/credentials';
import { concealDigest } from '@rollcall/core/internal/managed-files';
import { type KeyList, keyVariables } from '@rollcall/core/internal/uses';
import { basicCredential, variablesOf } from '@rollcall/platforms/internal/field-formats';
import type { ServiceConfig } from '@rollcall/protocol';
import { peerFileNames } from '../identities/peer-checks.ts';

export interface VersionedToken {
  readonly version: number;
  /** Printable ASCII without white space. */
  readonly token: string;
}

export interface DirectoryContent {
  readonly secret: string;
  /** The accepted tokens. The one to send comes first. */
  readonly accept: readonly [VersionedToken, ...VersionedToken[]];
  /** Tokens that are refused but still recognized, so that the callers who send them can be reported. */
  readonly disabled: readonly VersionedToken[];
  /**
   * Whether the wrapper reads this directory. A user who may run the wrapper must not learn disabled tokens. So the
   * maps omit them, and `tokens.json` has a salted digest only for those that are too long to guess.
   */
  readonly isForWrapper?: boolean;
  /** Whether stored data may be encrypted with the secret. Only a wrapper is told. */
  readonly mayEncrypt?: boolean | undefined;
  /** The name of the variable in `env`. */
  readonly variable: string;
  /** For a signing or encryption key: how `env` passes the other accepted versions to the program. */
  readonly list?: KeyList | undefined;
  /** For a program that checks the token: where the agent listens for it, and where requests carry the token. */
  readonly service?: Pick<ServiceConfig, 'socket' | 'header' | 'basicUser' | 'queryParameter' | 'trustedProxies'>;
}

export const fileNames = [
  'send',
  'accept',
  'version',
  'tokens.json',
  'env',
  'nginx.map',
  'caddy.map',
  'haproxy.map',
] as const;
export type FileName = (typeof fileNames)[number];

/** The files for a program that only sends the token. */
export const senderFileNames: ReadonlySet<FileName> = new Set(['send', 'version', 'env']);

/**
 * The files that replace the tokens after the host has lost the secret. They accept nothing. There is no empty `accept`
 * or `send`, which a careless program could match with a missing header.
 */
export const withdrawnFiles: ReadonlyMap<FileName, Uint8Array> = new Map([
  ['tokens.json', utf8('{"withdrawn":true,"accept":[],"disabled":[]}\n')],
  ['nginx.map', utf8('')],
  // Caddy refuses to import an empty file. This entry has the value of the default, so it accepts nothing.
  ['caddy.map', utf8('withdrawn ""\n')],
  ['haproxy.map', utf8('')],
]);

/** The files that the directory of a service identity (a certificate or a JWT) can contain. */
export const identityFileNames = [
  'cert.pem',
  'key.pem',
  'combined.pem',
  'bundle.pem',
  'keystore.p12',
  'truststore.p12',
  'spiffe-id',
  'jwt',
  ...peerFileNames,
] as const;

/** Returns the content of every file in `fileNames`, by name. */
export function formatFiles(content: DirectoryContent): ReadonlyMap<FileName, Uint8Array> {
  const { accept, variable, list, service } = content;
  const { version, token } = accept[0];
  const others = accept.slice(1).map((of) => of.token);
  const variables = list ? keyVariables(list, variable, token, others) : variablesOf(token, variable);
  const map = (entry: (token: string, value: string) => string) =>
    lines(mapValues(content).map(([of, value]) => entry(of.token, value)));
  const files: Readonly<Record<FileName, string>> = {
    send: sentTextOf(token),
    accept: lines(accept.map((of) => of.token)),
    version: String(version),
    'tokens.json': `${tokensJson(content)}\n`,
    env: lines(variables.map(([name, text]) => `${name}=${quoteForShell(text)}`)),
    'nginx.map': map((of, value) => nginxEntry(expressionFor('nginx', of, service), value)),
    'caddy.map': map((of, value) => `${expressionFor('caddy', of, service)} ${value}`),
    'haproxy.map': map((of, value) => `${sha256(credentialOf(of, service)).toUpperCase()} ${value}`),
  };
  return new Map(fileNames.map((name) => [name, utf8(files[name])]));
}

/** nginx refuses its whole configuration if one parameter is longer. */
const NGINX_PARAMETER_BYTES = 4_094;

/** Whether `token` is short enough for `nginx.map`. A longer token is left out of the map, so nginx refuses it. */
export function fitsNginx(token: string, service: DirectoryContent['service']): boolean {
  return expressionFor('nginx', token, service).length <= NGINX_PARAMETER_BYTES;
}

function nginxEntry(expression: string, value: string): string {
  if (expression.length <= NGINX_PARAMETER_BYTES) return `${expression} ${value};`;
  return `# The token of version ${value} is too long for nginx.`;
}

function tokensJson({ secret, accept, disabled, isForWrapper, mayEncrypt, list, service }: DirectoryContent): string {
  // A disabled version stays listed for a wrapper even without a digest, because a wrapper of release 0.5.0 counts the
  // callers of a version that it remembers only while this list contains its number.
  const describe = (token: string): object =>
    isForWrapper ? { salt: secret, ...concealDigest(sha256(token), token.length, secret) } : { sha256: sha256(token) };
  return JSON.stringify({
    secret,
    send: accept[0].version,
    accept: accept.map(({ version, token }) => ({ version, token })),
    disabled: disabled.map(({ version, token }) => ({ version, ...describe(token) })),
    list,
    ...(isForWrapper && mayEncrypt && { mayEncrypt }),
    ...(service === undefined ? {} : serviceFields(service)),
  });
}

function serviceFields({
  socket,
  header,
  basicUser,
  queryParameter,
  trustedProxies,
}: NonNullable<DirectoryContent['service']>) {
  return {
    socket,
    header,
    basicUser,
    queryParameter,
    ...(trustedProxies.length === 0 ? {} : { trustedProxies: trustedProxies.map(plainNetwork) }),
  };
}

/**
 * Normalizes an address or CIDR range, because Go and Python reject or never match some forms that Node accepts: zones,
 * leading zeros in the prefix length, and IPv4 mapped to IPv6.
 */
function plainNetwork(network: string): string {
  const [address = '', prefix] = network.replace(/%[^/]*/, '').split('/');
  const withPrefix = (text: string, less = 0) => (prefix === undefined ? text : `${text}/${Number(prefix) - less}`);
  const mapped = address.includes(':') && /^\[::ffff:(\w+):(\w+)\]$/.exec(new URL(`http://[${address}]`).hostname);
  if (!mapped || Number(prefix) < 96) return withPrefix(address);
  const groups = mapped.slice(1).map((group) => Number.parseInt(group, 16));
  return withPrefix(groups.flatMap((group) => [group >> 8, group & 255]).join('.'), 96);
}

/**
 * Pairs each token with its value in a proxy's map: the version number if it is accepted, and `disabled-N` otherwise.
 * The proxy's configuration admits only requests whose value is a number.
 */
function mapValues({
  accept,
  disabled,
  isForWrapper,
}: DirectoryContent): readonly (readonly [VersionedToken, string])[] {
  return [
    ...accept.map((of) => [of, String(of.version)] as const),
    ...(isForWrapper ? [] : disabled).map((of) => [of, `disabled-${of.version}`] as const),
  ];
}

/**
 * Returns the regular expression that matches `token` in a proxy's map. A plain key would not do, because nginx matches
 * it case-insensitively. Hex-escapes every character that could be special in the expression or in the configuration
 * file.
 */
function expressionFor(proxy: 'nginx' | 'caddy', token: string, service: DirectoryContent['service']): string {
  const escaped = credentialOf(token, service).replaceAll(/[^A-Za-z0-9_-]/g, (character) => {
    const literal = `\\x${hex(character)}`;
    if (service?.queryParameter === undefined) return literal;
    // nginx matches the query as it was sent. Caddy decodes it, and turns an unescaped + into a space.
    if (proxy === 'nginx') return `(?i:${literal}|%${hex(character)})`;
    return character === '+' ? `[${literal}\\x20]` : literal;
  });
  const scheme = service?.basicUser === undefined ? 'bearer' : 'basic';
  return service?.header.toLowerCase() === 'authorization' ? `~^(?i:${scheme})\\x20+${escaped}$` : `~^${escaped}$`;
}

function credentialOf(token: string, service: DirectoryContent['service']): string {
  return service?.basicUser === undefined ? token : basicCredential(service.basicUser, token);
}

function hex(character: string): string {
  return character.charCodeAt(0).toString(16).padStart(2, '0');
}

function sha256(text: string): string {
  return hash('sha256', text, 'hex');
}

function lines(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join('');
}
