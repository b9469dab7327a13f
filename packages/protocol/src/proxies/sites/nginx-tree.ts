/** How nginx routes a request through its configuration, and what a location inherits. */
import { headerSetters } from '../nginx.ts';
import { type Directive, descendants, lineage, named, portOf, type SiteFit } from './site.ts';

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

/** A pattern that only PCRE understands matches nothing. The probe then shows that the lines are in the wrong place. */
function matches(pattern: string, flags: string, text: string): boolean {
  try {
    return new RegExp(pattern.replaceAll('(?P<', '(?<'), flags).test(text);
  } catch {
    return false;
  }
}

/** A block inherits a list only if it has no entry of its own. */
export function effective(block: Directive, name: string): Directive[] {
  return named(
    lineage(block).find((one) => named(one, name).length > 0),
    name,
  );
}

export function inherited(block: Directive, name: string): Directive[] {
  return effective(block, name).filter(({ parent }) => parent !== block);
}

export function locationsIn(block: Directive): Directive[] {
  return descendants(block).filter(({ name }) => name === 'location');
}

/** Includes the directives in `if` and `limit_except`. */
export function ownDirectives({ children }: Directive): Directive[] {
  return children.filter(({ name }) => name !== 'location').flatMap((child) => [child, ...child.children]);
}

export function passesOf(location: Directive): Directive[] {
  return ownDirectives(location).filter(({ name }) => headerSetters.has(name));
}

export function settersOf(location: Directive): string[] {
  return [...new Set(passesOf(location).flatMap(({ name }) => headerSetters.get(name) ?? []))];
}

/** Callers reach such a location only through another one. */
export function isInternal(location: Directive): boolean {
  return location.args[0]?.startsWith('@') === true || effective(location, 'internal').length > 0;
}

export function serverOf(directive: Directive): Directive {
  return lineage(directive).find(({ name }) => name === 'server') ?? directive;
}

/** The locations to which this one hands requests. Variables in a target count as empty. */
export function targetsOf(location: Directive): Directive[] {
  const rewrites = ownDirectives(location).filter(
    ({ name, args }) => name === 'rewrite' && (args[2] ?? 'last') === 'last',
  );
  const locate = (target = ''): Directive | [] =>
    /^[/@]/.test(target) ? (findLocation(serverOf(location), target.replaceAll(/\?.*|\$\{?\w+\}?/g, '')) ?? []) : [];
  return [
    ...named(location, 'try_files').flatMap(({ args }) => locate(args.at(-1))),
    ...rewrites.flatMap(({ args }) => locate(args[1])),
    // A public error page is no part of the service.
    ...effective(location, 'error_page')
      .flatMap(({ args }) => locate(args.at(-1)))
      .filter(isInternal),
  ].filter((target) => target !== location);
}

/** The site's access rules that a second `auth_request` would replace or satisfy. */
export function accessRulesOf(location: Directive): Directive[] {
  return [
    ...effective(location, 'auth_request').filter(({ args, parent }) => args[0] !== 'off' || parent === location),
    ...effective(location, 'satisfy').filter(({ args }) => args[0] === 'any'),
  ];
}

export function backendsOf(http: Directive, location: Directive): SiteFit['backends'] {
  return passesOf(location).flatMap(({ file, line, args: [target = ''] }) => {
    const [address = ''] = /^unix:[^:]*|^[^/$]*/.exec(target.replace(/^\w+:\/\//, '')) ?? [];
    const upstream = named(http, 'upstream').find(({ args }) => args[0] === address);
    if (upstream === undefined) return [{ file, line, address }];
    return named(upstream, 'server').map((one) => ({ file: one.file, line: one.line, address: one.args[0] ?? '' }));
  });
}
