/** A proxy's own configuration as a tree, and the result of fitting a service into it. */
import { basename, dirname } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import type { ProxiedService, ProxyConfiguration } from '../proxy.ts';

export interface Place {
  readonly file: string;
  readonly line: number;
}

export interface Directive extends Place {
  readonly name: string;
  /** Without quotes. */
  readonly args: readonly string[];
  /** The name and the arguments as they are written. They may hold a secret. */
  readonly text: string;
  readonly children: Directive[];
  readonly parent: Directive | undefined;
}

export interface SourceFile {
  readonly path: string;
  readonly text: string;
}

/** Reads the files that match a path with wildcards, in order. Rejects if one is unreadable, or a plain path is missing. */
export type ReadFiles = (pattern: string) => Promise<readonly SourceFile[]>;

export interface Finding extends Place {
  /**
   * `conflict`: no generated lines can leave this site as it is. `fault`: as the lines stand, a check is skipped, a token
   * is logged or a caller is missed. `risk`: they change something else.
   */
  readonly level: 'conflict' | 'fault' | 'risk';
  readonly text: string;
}

export interface Edit {
  readonly where: string;
  readonly lines: readonly string[];
  /** The block that gets the lines, or the directive that they follow. */
  readonly place?: Place;
  readonly state: 'missing' | 'present' | 'optional';
}

export interface SiteFit {
  readonly files: readonly (ProxyConfiguration['files'][number] & { readonly isInUse: boolean })[];
  /** Empty if the site is unknown, or only the general lines apply. */
  readonly edits: readonly Edit[];
  readonly findings: readonly Finding[];
  /** Which lines of this service the site has. General lines are the same for every site. */
  readonly uses: 'none' | 'general' | 'fitted';
  readonly inheritsUwsgiParams?: boolean;
  /** Where the proxy sends the service's requests. */
  readonly backends: readonly (Place & { readonly address: string })[];
}

export type FitSite = (service: ProxiedService, url: URL, root: Directive) => SiteFit;

export const NO_SITE: SiteFit = { files: [], edits: [], findings: [], uses: 'none', backends: [] };

export const QUERY_IN_LOG =
  'A log that records the URL also records a token in the query string. Have callers send the token in a header.';

export function rootOf(file: string): Directive {
  return { name: '', args: [], text: '', children: [], parent: undefined, file, line: 1 };
}

export function named(block: Directive | undefined, ...names: readonly string[]): Directive[] {
  return block?.children.filter(({ name }) => names.includes(name)) ?? [];
}

export function descendants({ children }: Directive): Directive[] {
  return children.flatMap((child) => [child, ...descendants(child)]);
}

/** The directive, and then the blocks around it. */
export function lineage(directive: Directive | undefined): Directive[] {
  return directive === undefined ? [] : [directive, ...lineage(directive.parent)];
}

export function finding(level: Finding['level'], { file, line }: Place, text: string): Finding {
  return { level, file, line, text };
}

export function edit(where: string, { file, line }: Place, lines: readonly string[], isPresent: boolean): Edit {
  return { where: `${file}:${line}: ${where}`, lines, place: { file, line }, state: isPresent ? 'present' : 'missing' };
}

export function portOf({ port, protocol }: URL): string {
  return port || (protocol === 'https:' ? '443' : '80');
}

/** Readers leave out the files of `service add`, so that the tree shows the site as it is without them. */
export function isGenerated(path: string, sharedDirectory: string): boolean {
  return /^(?:nginx|caddy)-/.test(basename(path)) && [dirname(path), dirname(dirname(path))].includes(sharedDirectory);
}

export function unreadable({ file, line }: Place, cause: string): RollcallError {
  return new RollcallError('proxy_config_unreadable', { problems: [`${file}:${line}: ${cause}`] });
}

const MAX_DEPTH = 40;

/** Ends a cycle of includes. */
export function assertShallow(place: Place, depth: number): void {
  if (depth > MAX_DEPTH) throw unreadable(place, `more than ${MAX_DEPTH} levels of blocks and included files`);
}

export interface Word extends Place {
  readonly raw: string;
}

/** Splits a file by a global pattern, and drops comments. */
export function wordsOf({ path, text }: SourceFile, pattern: RegExp): Word[] {
  let line = 1;
  let counted = 0;
  return [...text.matchAll(pattern)].flatMap(({ 0: raw, index }) => {
    for (; counted < index; counted += 1) if (text[counted] === '\n') line += 1;
    return raw.startsWith('#') ? [] : [{ raw, file: path, line }];
  });
}

export function directiveOf(words: readonly Word[], end: Place, parent: Directive): Directive {
  const { file, line } = words[0] ?? end;
  const [name = '', ...args] = words.map(({ raw }) => /^(["'`])(.*)\1$/s.exec(raw)?.[2] ?? raw);
  return { name, args, text: words.map(({ raw }) => raw).join(' '), children: [], parent, file, line };
}
