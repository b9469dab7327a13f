/**
 * Types and helpers for working with an existing nginx, Caddy or HAProxy configuration. The `read-*.ts` modules parse
 * it into a tree of directives. The `fit-*.ts` modules then "fit" a service into that tree: they work out which lines
 * the operator must add so that the proxy checks the service's token, and which problems the site has.
 */
import { basename, dirname } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import type { ProxiedService, ProxyConfiguration } from '../proxy.ts';

/** A location in a configuration file. */
export interface Place {
  readonly file: string;
  readonly line: number;
}

export interface Directive extends Place {
  readonly name: string;
  /** Without quotes. */
  readonly args: readonly string[];
  /** The name and the arguments as they are written. They may contain a secret. */
  readonly text: string;
  readonly children: Directive[];
  readonly parent: Directive | undefined;
}

export interface SourceFile {
  readonly path: string;
  readonly text: string;
}

/**
 * Reads the files that match a path with wildcards, in order. Rejects if a file is unreadable, or if a path without
 * wildcards does not exist.
 */
export type ReadFiles = (pattern: string) => Promise<readonly SourceFile[]>;

/** A problem at one line of the configuration. */
export interface Finding extends Place {
  /**
   * The kind of problem:
   * - `conflict`: no generated lines can work without changing the site.
   * - `fault`: with the current lines, a token check is skipped, a token is logged, or a caller is not seen.
   * - `risk`: the lines change some other behavior of the site.
   */
  readonly level: 'conflict' | 'fault' | 'risk';
  readonly text: string;
}

/** Lines for the operator to add to the proxy's configuration. `where` describes the location in words. */
export interface Edit {
  readonly where: string;
  readonly lines: readonly string[];
  /** The block that receives the lines, or the directive that they follow. */
  readonly place?: Place;
  readonly state: 'missing' | 'present' | 'optional';
}

/** The result of fitting a service into a configuration: files to write, edits to make, and problems. */
export interface SiteFit {
  readonly files: readonly (ProxyConfiguration['files'][number] & { readonly isInUse: boolean })[];
  /** Empty if the service's site was not found, or if only the general lines apply. */
  readonly edits: readonly Edit[];
  readonly findings: readonly Finding[];
  /**
   * Which lines of this service the site already contains. `general` lines are the same for every site, and `fitted`
   * lines are generated for this one.
   */
  readonly uses: 'none' | 'general' | 'fitted';
  readonly inheritsUwsgiParams?: boolean;
  /** Where the proxy sends the service's requests. */
  readonly backends: readonly (Place & { readonly address: string })[];
}

export type FitSite = (service: ProxiedService, url: URL, root: Directive) => SiteFit;

/** The result if the configuration contains no site for the service. */
export const NO_SITE: SiteFit = { files: [], edits: [], findings: [], uses: 'none', backends: [] };

export const QUERY_IN_LOG =
  'A log that records the URL also records a token in the query string. Have callers send the token in a header.';

/** Returns an empty root node for the tree of `file`. */
export function rootOf(file: string): Directive {
  return { name: '', args: [], text: '', children: [], parent: undefined, file, line: 1 };
}

/** Returns the direct children of `block` that have one of the given names; none if `block` is `undefined`. */
export function named(block: Directive | undefined, ...names: readonly string[]): Directive[] {
  return block?.children.filter(({ name }) => names.includes(name)) ?? [];
}

/** Returns all directives inside a block at any depth, in the order in which they are written. */
export function descendants({ children }: Directive): Directive[] {
  return children.flatMap((child) => [child, ...descendants(child)]);
}

/** Returns the directive and then the blocks that enclose it, from the innermost to the root. */
export function lineage(directive: Directive | undefined): Directive[] {
  return directive === undefined ? [] : [directive, ...lineage(directive.parent)];
}

/** Returns a finding for a line of a file. */
export function finding(level: Finding['level'], { file, line }: Place, text: string): Finding {
  return { level, file, line, text };
}

/** Returns an edit for a line of a file. Its description begins with the file and the line number. */
export function edit(where: string, { file, line }: Place, lines: readonly string[], isPresent: boolean): Edit {
  return { where: `${file}:${line}: ${where}`, lines, place: { file, line }, state: isPresent ? 'present' : 'missing' };
}

/** Returns the port of a URL, or the default port of its scheme. */
export function portOf({ port, protocol }: URL): string {
  return port || (protocol === 'https:' ? '443' : '80');
}

/**
 * Returns whether `path` is a file that `service add` generates. The parsers skip such files, so that the tree shows
 * the site as it is without them.
 */
export function isGenerated(path: string, sharedDirectory: string): boolean {
  return /^(?:nginx|caddy)-/.test(basename(path)) && [dirname(path), dirname(dirname(path))].includes(sharedDirectory);
}

/** Returns a `proxy_config_unreadable` error for a line of a file. */
export function unreadable({ file, line }: Place, cause: string): RollcallError {
  return new RollcallError('proxy_config_unreadable', { problems: [`${file}:${line}: ${cause}`] });
}

const MAX_DEPTH = 40;

/** Throws `proxy_config_unreadable` if blocks and includes are nested too deeply. This stops a cycle of includes. */
export function assertShallow(place: Place, depth: number): void {
  if (depth > MAX_DEPTH) throw unreadable(place, `more than ${MAX_DEPTH} levels of blocks and included files`);
}

export interface Word extends Place {
  readonly raw: string;
}

/** Splits a file into the matches of a global pattern, with their line numbers, and drops comments. */
export function wordsOf({ path, text }: SourceFile, pattern: RegExp): Word[] {
  let line = 1;
  let counted = 0;
  return [...text.matchAll(pattern)].flatMap(({ 0: raw, index }) => {
    for (; counted < index; counted += 1) if (text[counted] === '\n') line += 1;
    return raw.startsWith('#') ? [] : [{ raw, file: path, line }];
  });
}

/**
 * Builds a directive from its words, without adding it to `parent`. If there are no words, as for Caddy's global block,
 * the directive is located at `end`.
 */
export function directiveOf(words: readonly Word[], end: Place, parent: Directive): Directive {
  const { file, line } = words[0] ?? end;
  const [name = '', ...args] = words.map(({ raw }) => /^(["'`])(.*)\1$/s.exec(raw)?.[2] ?? raw);
  return { name, args, text: words.map(({ raw }) => raw).join(' '), children: [], parent, file, line };
}
