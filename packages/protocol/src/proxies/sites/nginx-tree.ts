/**
 * Queries on a parsed nginx configuration that imitate nginx: which server and location handle a request, where a
 * location redirects or forwards it, and which directives a location inherits. `fit-nginx.ts` uses them to find the
 * locations that must check a service's token.
 */
import { headerSetters } from '../nginx.ts';
import { type Directive, descendants, lineage, named, portOf, type SiteFit } from './site.ts';

/**
 * Returns the server block that handles `url`, or `undefined` if none listens on its port. It prefers an exact name,
 * then a wildcard, a regular expression, the default server, and finally the first server.
 */
export function findServer(http: Directive, url: URL): Directive | undefined {
  const port = portOf(url);
  const listens = (server: Directive): (readonly string[])[] => {
    const all = named(server, 'listen').map(({ args }) => args);
    return (all.length === 0 ? [['80']] : all).filter(([at = '']) => (/(?:^|:)(\d+)$/.exec(at)?.[1] ?? '80') === port);
  };
  const onPort = named(http, 'server').filter((server) => listens(server).length > 0);
  const onAddress = onPort.filter((server) => listens(server).some(([at]) => at === `${url.hostname}:${port}`));
  const servers = onAddress.length > 0 ? onAddress : onPort;
  const withName = (test: (name: string) => boolean): Directive | undefined =>
    servers.find((server) => named(server, 'server_name').some(({ args }) => args.some(test)));
  return (
    withName((name) => name.toLowerCase() === url.hostname) ??
    withName((name) => /^[*.]/.test(name) && `.${url.hostname}`.endsWith(name.replace('*', ''))) ??
    withName((name) => name.startsWith('~') && matches(name.slice(1), 'i', url.hostname)) ??
    servers.find((server) => listens(server).some((args) => args.includes('default_server'))) ??
    servers[0]
  );
}

/**
 * Returns the location in `block` that handles `path`, which may also be a named location such as `@app`. Returns
 * `undefined` if none matches.
 */
export function findLocation(block: Directive, path: string): Directive | undefined {
  const all = named(block, 'location').map((location) => {
    const [, kind = '', pattern = ''] = /^(=|\^~|~\*?)?(.*)$/s.exec(location.args.join('')) ?? [];
    return { location, kind, pattern };
  });
  const exact = all.find(({ kind, pattern }) => pattern === path && (kind === '=' || path.startsWith('@')));
  if (exact !== undefined || path.startsWith('@')) return exact?.location;
  const [prefix] = all
    .filter(({ kind, pattern }) => (kind === '' || kind === '^~') && path.startsWith(pattern))
    .sort((a, b) => b.pattern.length - a.pattern.length);
  const nested = prefix && findLocation(prefix.location, path);
  if (nested !== undefined && /^[=~]/.test(nested.args.join(''))) return nested;
  const regular = all.find(
    ({ kind, pattern }) => kind.startsWith('~') && matches(pattern, kind === '~' ? '' : 'i', path),
  );
  if (regular === undefined || prefix?.kind === '^~') return nested ?? prefix?.location;
  return findLocation(regular.location, path) ?? regular.location;
}

/**
 * Tests `text` against one of nginx's regular expressions. A pattern that only PCRE understands matches nothing. If
 * that selects the wrong location, the agent's probe (a test request) later shows it.
 */
function matches(pattern: string, flags: string, text: string): boolean {
  try {
    return new RegExp(pattern.replaceAll('(?P<', '(?<'), flags).test(text);
  } catch {
    return false;
  }
}

/** Returns the directives called `name` that apply in a block: its own or, only if it has none, the inherited ones. */
export function effective(block: Directive, name: string): Directive[] {
  return named(
    lineage(block).find((one) => named(one, name).length > 0),
    name,
  );
}

/** Returns the directives called `name` that a block inherits. The result is empty if the block has its own. */
export function inherited(block: Directive, name: string): Directive[] {
  return effective(block, name).filter(({ parent }) => parent !== block);
}

/** Returns all locations inside a block, including nested ones. */
export function locationsIn(block: Directive): Directive[] {
  return descendants(block).filter(({ name }) => name === 'location');
}

/** Returns a location's directives, including those in `if` and `limit_except`, but not those in nested locations. */
export function ownDirectives({ children }: Directive): Directive[] {
  return children.filter(({ name }) => name !== 'location').flatMap((child) => [child, ...child.children]);
}

/** Returns the directives with which a location forwards requests, such as `proxy_pass`. */
export function passesOf(location: Directive): Directive[] {
  return ownDirectives(location).filter(({ name }) => headerSetters.has(name));
}

/** Returns the names of the directives that set the location's forwarded headers, such as `proxy_set_header`. */
export function settersOf(location: Directive): string[] {
  return [...new Set(passesOf(location).flatMap(({ name }) => headerSetters.get(name) ?? []))];
}

/** Returns whether a location is named or `internal`, so that callers can reach it only through another location. */
export function isInternal(location: Directive): boolean {
  return location.args[0]?.startsWith('@') === true || effective(location, 'internal').length > 0;
}

/** Returns the server block that encloses a directive, or the directive itself if there is none. */
export function serverOf(directive: Directive): Directive {
  return lineage(directive).find(({ name }) => name === 'server') ?? directive;
}

/**
 * Returns the locations to which this location redirects requests internally, with `try_files`, `rewrite` or
 * `error_page`. Variables in a target count as empty.
 */
export function targetsOf(location: Directive): Directive[] {
  const rewrites = ownDirectives(location).filter(
    ({ name, args }) => name === 'rewrite' && (args[2] ?? 'last') === 'last',
  );
  const locate = (target = ''): Directive | [] =>
    /^[/@]/.test(target) ? (findLocation(serverOf(location), target.replaceAll(/\?.*|\$\{?\w+\}?/g, '')) ?? []) : [];
  return [
    ...named(location, 'try_files').flatMap(({ args }) => locate(args.at(-1))),
    ...rewrites.flatMap(({ args }) => locate(args[1])),
    // A public error page is not part of the service.
    ...effective(location, 'error_page')
      .flatMap(({ args }) => locate(args.at(-1)))
      .filter(isInternal),
  ].filter((target) => target !== location);
}

/** Returns the site's access rules that an added `auth_request` would replace, or would satisfy on its own. */
export function accessRulesOf(location: Directive): Directive[] {
  return [
    ...effective(location, 'auth_request').filter(({ args, parent }) => args[0] !== 'off' || parent === location),
    ...effective(location, 'satisfy').filter(({ args }) => args[0] === 'any'),
  ];
}

/** Returns the addresses to which a location forwards requests. An upstream is expanded to its servers. */
export function backendsOf(http: Directive, location: Directive): SiteFit['backends'] {
  return passesOf(location).flatMap(({ file, line, args: [target = ''] }) => {
    const [address = ''] = /^unix:[^:]*|^[^/$]*/.exec(target.replace(/^\w+:\/\//, '')) ?? [];
    const upstream = named(http, 'upstream').find(({ args }) => args[0] === address);
    if (upstream === undefined) return [{ file, line, address }];
    return named(upstream, 'server').map((one) => ({ file: one.file, line: one.line, address: one.args[0] ?? '' }));
  });
}
