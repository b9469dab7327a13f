/** What the generators of proxy configuration have in common. */
import { hash } from 'node:crypto';
import type { ServiceConfig } from '../config/service-config.ts';

/** Names and paths are validated, so they need no escaping beyond quotes. The inner token is any visible ASCII. */
export interface ProxiedService extends Pick<ServiceConfig, 'header' | 'basicUser' | 'queryParameter'> {
  readonly name: string;
  readonly tokenFile: string;
  readonly accessLog: string;
  /** For the generated files of this service. Files that services share are in its parent. */
  readonly directory: string;
  /** Where Caddy can create its admin socket. */
  readonly adminDirectory: string;
  /** Replaces the caller's token on the way to the service. */
  readonly innerToken?: string | undefined;
  readonly keepAuthorization?: boolean | undefined;
  /** Pass without a token, if the caller spells them exactly so. */
  readonly exemptPaths?: readonly string[] | undefined;
  /** The proxy may already use the general lines of 0.3.0, so they must keep their effect on requests. */
  readonly hasFormerLines?: boolean | undefined;
  /** nginx's general include also filters uwsgi requests. Its location then inherits no `uwsgi_param`. */
  readonly setsUwsgiParams?: boolean | undefined;
}

export interface ProxyConfiguration {
  readonly files: readonly { readonly path: string; readonly text: string; readonly isSecret?: boolean }[];
  /** What the user adds to the proxy's own configuration. */
  readonly additions: readonly { readonly where: string; readonly lines: readonly string[] }[];
}

export const GENERATED = '# Written by `rollcall service add`, which overwrites changes.';
export const BASIC_CHALLENGE = 'Basic realm="service"';

export function generatedText(...lines: readonly (string | readonly string[])[]): string {
  return `${[GENERATED, ...lines.flat()].join('\n')}\n`;
}

export function when(condition: boolean, ...lines: readonly string[]): readonly string[] {
  return condition ? lines : [];
}

export function isAuthorization(header: string): boolean {
  return header.toLowerCase() === 'authorization';
}

/** The inner token as the value of the header or query parameter that the caller used. */
export function innerValue({ innerToken, header, basicUser, queryParameter }: ProxiedService): string | undefined {
  if (innerToken === undefined) return undefined;
  if (queryParameter !== undefined) return encodeURIComponent(innerToken);
  if (basicUser !== undefined) return `Basic ${Buffer.from(`${basicUser}:${innerToken}`).toString('base64')}`;
  return isAuthorization(header) ? `Bearer ${innerToken}` : innerToken;
}

/** `Authorization` may hold a host token, with which the service could act as that host. */
export function dropsOtherAuthorization({ header, keepAuthorization }: ProxiedService): boolean {
  return !isAuthorization(header) && keepAuthorization !== true;
}

/** `NAME=` as a regular expression without backslashes, which each proxy would unescape differently. */
export function parameterPattern(name: string): string {
  return `${name.replaceAll('.', '[.]')}=`;
}

/** Matches the start of an `Authorization` value that holds a host token, in any case. */
export const HOST_TOKEN_PATTERN = '^bearer +rc[bh]_';

/** Matches the request target before any decoding, so that the proxy and the service cannot read it differently. */
export function exemptPattern({ exemptPaths = [] }: ProxiedService): string | undefined {
  if (exemptPaths.length === 0) return undefined;
  return `^(?:${exemptPaths.map((path) => path.replaceAll(/[.+]/g, '[$&]')).join('|')})(?:[?]|$)`;
}

/** A prefix for variables. In nginx, a name above 46 characters does not fit the default hash bucket. */
export function identifierOf(name: string): string {
  const short = name.length <= 24 ? name : `${name.slice(0, 16)}_${hash('sha256', name, 'hex').slice(0, 8)}`;
  return `rollcall_${short.replaceAll('-', '_')}`;
}
