/**
 * Fits a service into an existing nginx configuration: finds the service's locations, and generates for each an include
 * that checks the shared token while it keeps the location's inherited settings. The "general" include, in contrast, is
 * the same for every location, and replaces inherited lists. A "relay" include is for an internal location that only
 * receives redirected requests. It rewrites headers, but does not check the token.
 */
import { hash } from 'node:crypto';
import { basename, dirname } from 'node:path';
import { quote } from '../nginx.ts';
import type { ProxiedService } from '../proxy.ts';
import {
  findingsOfGeneral,
  findingsOfLogs,
  findingsOfMissing,
  findingsOfOrder,
  findingsOfOwnCheck,
} from './nginx-findings.ts';
import { checkingText, conflictsOf, hasSecondCheck, relayingText, secondCheckOf } from './nginx-location.ts';
import {
  backendsOf,
  findLocation,
  findServer,
  inherited,
  isInternal,
  locationsIn,
  passesOf,
  serverOf,
  settersOf,
  targetsOf,
} from './nginx-tree.ts';
import { sharesBackend, uncheckedRoute } from './other-routes.ts';
import {
  type Directive,
  type Edit,
  edit,
  type Finding,
  finding,
  lineage,
  NO_SITE,
  named,
  type SiteFit,
} from './site.ts';

const GENERAL = 'nginx-location.conf';
const IN_QUERY =
  'Because the token is in the query string, this location has no error log, the service receives the normalized path, and a rewrite cannot change the query.';

/**
 * Returns the files, edits and findings for a service in the parsed configuration `root`. The search starts at the
 * locations that already include the service's files, or else at the location that serves `url`, and follows nested
 * locations and internal redirects. Returns `NO_SITE` if there is no such location. If the token is in the query
 * string, the result has a conflict, and no files or edits.
 */
export function fitNginx(service: ProxiedService, url: URL, root: Directive): SiteFit {
  const [http = root] = named(root, 'http');
  const connected = locationsIn(http).filter((location) => includeOf(service, location) !== undefined);
  const server = findServer(http, url);
  const probed = server && findLocation(server, url.pathname);
  const starts = connected.length > 0 || probed === undefined ? connected : [probed];
  if (starts.length === 0) return NO_SITE;

  const reached = reachedFrom(service, starts);
  const backends = reached.flatMap((location) => backendsOf(http, location));
  const hasGeneral = connected.some((location) => isGeneral(includeOf(service, location)));
  const uses = hasGeneral ? 'general' : connected.length > 0 ? 'fitted' : 'none';
  const inheritsUwsgiParams = reached.some(
    (one) => settersOf(one).includes('uwsgi_param') && inherited(one, 'uwsgi_param').length > 0,
  );
  const routes = otherRoutes(service, http, reached, backends);
  const findingsIfConnected =
    uses === 'none'
      ? []
      : [...reached.flatMap((location) => findingsOf(service, location)), ...routes.map(uncheckedRoute)];
  if (service.queryParameter !== undefined) {
    const findings = starts.map((location) => finding('conflict', location, IN_QUERY));
    return { ...NO_SITE, uses, backends, inheritsUwsgiParams, findings: [...findingsIfConnected, ...findings] };
  }

  const servers = [...new Set(reached.map(serverOf))];
  const others = locationsIn(http)
    .filter((one) => routes.includes(one) || (servers.includes(serverOf(one)) && passesOf(one).length > 0))
    .filter((one) => !reached.includes(one) && !isInternal(one) && !hasForeignInclude(service, one))
    .filter((one) => conflictsOf(service, one).length === 0);
  const fitted = fitLocations(service, reached, others);
  const add = (where: string, context: string, block: Directive): Edit => {
    const path = `${service.directory}/nginx-${context}.conf`;
    const isPresent = named(context === 'http' ? http : block, 'include').some(({ args }) => args[0] === path);
    return edit(where, block, [`include ${quote(path)};`], isPresent);
  };
  const first = named(http, 'server').find((one) => servers.includes(one)) ?? http;
  const otherServers = [...new Set(others.map(serverOf))].filter((one) => !servers.includes(one));
  // nginx must read the log format before a server that uses it.
  const top = http.children.find(
    (one) => one === first || otherServers.includes(one) || one.args[0] === `${service.directory}/nginx-http.conf`,
  );
  const forOtherServers = otherServers.flatMap((one) => [
    ...(one === top ? [add('move this include above the server block', 'http', one)] : []),
    ...[add('at the top of the server block', 'server', one)].filter(({ state }) => state === 'missing'),
  ]);
  return {
    files: fitted.files,
    edits: [
      add('above the server block', 'http', first),
      ...servers.map((one) => add('at the top of the server block', 'server', one)),
      ...fitted.edits,
      ...forOtherServers.map((one): Edit => ({ ...one, state: 'optional' })),
    ],
    findings: [
      ...findingsIfConnected,
      ...fitted.findings,
      ...reached.flatMap((one) => [...conflictsOf(service, one), ...findingsOfLogs(service, http, one)]),
      ...sharedLocations(service, reached, starts),
    ],
    uses,
    backends,
    inheritsUwsgiParams,
  };
}

/**
 * Returns the include file and the edit for each location. The edits are required for the service's own locations
 * (`reached`), and optional for `others`.
 */
function fitLocations(
  service: ProxiedService,
  reached: readonly Directive[],
  others: readonly Directive[],
): Pick<SiteFit, 'files' | 'edits' | 'findings'> {
  const files = new Map<string, SiteFit['files'][number]>();
  const findings: Finding[] = [];
  const isLogged = reached.every(
    (one) => secondCheckOf(one) === 'auth_request' && named(one, 'rewrite', 'if', 'return').length === 0,
  );
  const relays = new Set(reached.flatMap(targetsOf).filter(isInternal));
  const editFor = (location: Directive): Edit => {
    const include = includeOf(service, location);
    // A location with the general include already checks the token, and must continue to do so.
    const isRelay = include?.args[0]?.endsWith('.relay.conf') ?? relays.has(location);
    const text = isRelay ? relayingText(service, location, isLogged) : checkingText(service, location);
    const current = isGeneral(include) ? undefined : include?.args[0];
    let path = current ?? pathOf(service, location, isRelay, 0);
    for (let attempt = 0; (files.get(path)?.text ?? text) !== text; attempt += 1)
      path = pathOf(service, location, isRelay, attempt);
    // The file is secret because it repeats lines of the site, which may contain a password.
    if (!files.has(path)) files.set(path, { path, text, isSecret: true, isInUse: path === current });
    if (include !== undefined && current !== undefined && path !== current)
      findings.push(
        finding('fault', include, 'The included file was generated for a location with different settings.'),
      );
    if (isRelay && !isInternal(location))
      findings.push(
        finding(
          'fault',
          location,
          'The relay file that this location includes does not check the token, so the location must be marked internal.',
        ),
      );
    return edit(
      ...placeIn(location, path === current ? undefined : include),
      [`include ${quote(path)};`],
      path === current,
    );
  };
  const edits: Edit[] = [
    ...reached.map(editFor),
    ...others.map((one): Edit => ({ ...editFor(one), state: 'optional' })),
  ];
  return { files: [...files.values()], edits, findings };
}

/**
 * Returns where in a location the include belongs, as a description and a directive. Browsers send a CORS preflight
 * without the token, so the site's response to a preflight stays above the check.
 */
function placeIn(location: Directive, replaced: Directive | undefined): [string, Directive] {
  if (replaced !== undefined) return [`in ${location.text}, instead of this include`, replaced];
  const [first] = named(location, 'if', 'rewrite', 'break', 'return');
  const isPreflight =
    /^if \( ?\$request_method = ["']?OPTIONS\b/.test(first?.text ?? '') && named(first, 'return').length > 0;
  return first !== undefined && isPreflight
    ? [`in ${location.text}, below this if block`, first]
    : [`at the top of ${location.text}`, location];
}

/**
 * Returns the path of a location's include. `attempt` varies the name if another location already uses it. The name
 * depends on no line number or address, so that one configuration template serves many hosts.
 */
function pathOf({ directory }: ProxiedService, location: Directive, isRelay: boolean, attempt: number): string {
  const digest = hash('sha256', `${location.args.join('')} ${attempt}`, 'hex').slice(0, 6);
  return `${directory}/nginx-location-${digest}${isRelay ? '.relay' : ''}.conf`;
}

/**
 * Returns `starts` and all locations that their requests can reach: nested ones, and targets of internal redirects that
 * forward the request further. Public locations of other services are left out.
 */
function reachedFrom(service: ProxiedService, starts: readonly Directive[]): Directive[] {
  const reached = new Set(starts);
  for (const location of reached) {
    const targets = targetsOf(location).filter(
      (one) => passesOf(one).length + named(one, 'try_files', 'rewrite').length > 0,
    );
    for (const next of [...named(location, 'location'), ...targets])
      if (isInternal(next) || !hasForeignInclude(service, next)) reached.add(next);
  }
  return [...reached];
}

/** Returns the public locations that forward requests to the service's backends without any service's token check. */
function otherRoutes(
  { exemptPaths = [] }: ProxiedService,
  http: Directive,
  reached: readonly Directive[],
  backends: SiteFit['backends'],
): Directive[] {
  const servers = reached.map(serverOf);
  // Unrelated sites share one FastCGI server, so the same address does not imply the same service.
  const reaches = (one: Directive): boolean =>
    (servers.includes(serverOf(one)) || named(one, 'fastcgi_pass').length === 0) &&
    sharesBackend(backends, backendsOf(http, one));
  return locationsIn(http)
    .filter((one) => !reached.includes(one) && !isInternal(one) && lineage(one).flatMap(includesOf).length === 0)
    .filter(({ args }) => args.join('') === '/' || !exemptPaths.includes(args.join('').replace(/^=/, '')))
    .filter((one) => [one, ...targetsOf(one).filter(isInternal)].some(reaches));
}

/**
 * Returns a conflict for each of the service's locations that another service also checks, or to which locations
 * outside the service redirect requests. The token check would reject those requests.
 */
function sharedLocations(
  service: ProxiedService,
  reached: readonly Directive[],
  starts: readonly Directive[],
): Finding[] {
  const outside = [...new Set(reached.map(serverOf))].flatMap(locationsIn).filter((one) => !reached.includes(one));
  const wouldBeLocked = outside.flatMap(targetsOf).filter((one) => !isInternal(one) && !starts.includes(one));
  return reached
    .filter((one) => hasForeignInclude(service, one) || wouldBeLocked.includes(one))
    .map((one) =>
      finding('conflict', one, 'Another service also uses this location. Give each service its own location.'),
    );
}

/** Returns the problems with the include that a location of the service has, inherits or lacks. */
function findingsOf(service: ProxiedService, location: Directive): Finding[] {
  const includingBlock = lineage(location).find((one) => includeOf(service, one) !== undefined);
  const include = includingBlock && includeOf(service, includingBlock);
  if (includingBlock !== location || include === undefined)
    return findingsOfMissing(location, includingBlock, isGeneral(include));
  return [
    ...(isGeneral(include) ? findingsOfGeneral(service, location) : []),
    ...findingsOfOrder(location, include, isGeneral(include) || hasSecondCheck(location)),
    ...findingsOfOwnCheck(service, location),
  ];
}

/** Returns the location's includes of generated files, for all services. */
function includesOf(location: Directive): Directive[] {
  return named(location, 'include').filter(({ args: [path = ''] }) => basename(path).startsWith('nginx-location'));
}

/** Returns the location's include for this service, or `undefined` if it has none. */
function includeOf({ directory }: ProxiedService, location: Directive): Directive | undefined {
  return includesOf(location).find(({ args: [path = ''] }) => dirname(path) === directory);
}

/** Returns whether the location has a generated include other than this service's. */
function hasForeignInclude(service: ProxiedService, location: Directive): boolean {
  return includesOf(location).some((include) => include !== includeOf(service, location));
}

function isGeneral(include: Directive | undefined): boolean {
  return basename(include?.args[0] ?? '') === GENERAL;
}
