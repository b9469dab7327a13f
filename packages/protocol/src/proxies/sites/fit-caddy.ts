/**
 * Fits a service into an existing Caddyfile: finds the service's site, works out the imports with which Caddy checks
 * the shared token there, and reports problems. The generated global options omit those that the file sets itself.
 * "General" imports (`caddy-global.conf`, `caddy-site.conf`) are the same for every site, and this module proposes to
 * replace them with fitted ones (`caddy-options.conf`, `caddy-token.conf`).
 */
import { dirname } from 'node:path';
import { globalOptions, hidingFiles, importOf, SILENT_LOG } from '../caddy.ts';
import { generatedText, type ProxiedService } from '../proxy.ts';
import { filterFor, hiddenHeaders } from './caddy-logs.ts';
import { sharesBackend, uncheckedRoute } from './other-routes.ts';
import {
  type Directive,
  descendants,
  type Edit,
  edit,
  type Finding,
  finding,
  lineage,
  NO_SITE,
  named,
  portOf,
  type SiteFit,
} from './site.ts';

/**
 * Returns the files, edits and findings for a service in the parsed Caddyfile `root`. The service's blocks are those
 * that already import its files, or else the block that serves `url`. Returns `NO_SITE` if there is no such block.
 */
export function fitCaddy(service: ProxiedService, url: URL, root: Directive): SiteFit {
  const shared = dirname(service.directory);
  const options = `${shared}/caddy-options.conf`;
  const token = `${service.directory}/caddy-token.conf`;
  const importsOf = (path: string): Directive[] =>
    descendants(root).filter(({ name, args }) => name === 'import' && args[0] === path);
  const [global] = named(root, '');
  const general = importsOf(`${service.directory}/caddy-site.conf`);
  const imports = [...general, ...importsOf(token)];
  const onPort = root.children.filter((site) => site !== global && hostsOf(site, url).length > 0);
  const blocks = imports.length > 0 ? imports.map(({ parent }) => parent ?? root) : findBlock(onPort, url);
  if (blocks.length === 0) return NO_SITE;
  const sites = root.children.filter((site) => blocks.some((block) => lineage(block).includes(site)));

  const logsCredentials = descendants(root).some(({ name }) => name === 'log_credentials');
  // For an unusual Host header, Caddy uses the log settings of a site with a wildcard or without a name.
  const loggingSites = [
    ...new Set([...sites, ...onPort.filter((site) => hostsOf(site, url).some((host) => /^(?:$|\*)/.test(host)))]),
  ];
  const filters = [global, ...loggingSites]
    .flatMap((block) => named(block, 'log'))
    .flatMap((log) => filterFor(service, log, logsCredentials) ?? []);
  const sitesWithoutLog = loggingSites.filter((site) => named(site, 'log').length === 0);
  const [formerGlobal] = importsOf(`${shared}/caddy-global.conf`);
  const hasOptions = importsOf(options).length > 0;
  const backends = blocks.flatMap(descendants).flatMap(backendsOf);
  const routes = otherRoutes(service, root, blocks, backends);
  const findingsIfConnected = [
    ...filters.map(({ place = root }) => finding('fault', place, 'This log records the token.')),
    ...sitesWithoutLog
      .filter((site) => !hasGeneralImport(site))
      .map((site) => finding('fault', site, 'This site has no log directive, so the agent cannot see its callers.')),
    ...general
      .flatMap(({ parent }) => named(parent, 'log'))
      .map((log) =>
        finding(
          'risk',
          log,
          'In Caddy versions before 2.8, an import of Rollcall’s general file below this log replaces the log.',
        ),
      ),
    ...(formerGlobal === undefined
      ? []
      : [finding('risk', formerGlobal, 'This import removes all headers and queries from the default log.')]),
    ...imports.flatMap(findingsOfOrder),
    ...routes.map(uncheckedRoute),
  ];
  const add = (
    path: string,
    where: string,
    block: Directive,
    former: Directive | undefined,
    isPresent: boolean,
  ): Edit =>
    edit(former === undefined ? where : 'instead of this import', former ?? block, [importOf(path)], isPresent);
  return {
    files: [
      { path: options, text: optionsText(service, global), isInUse: hasOptions },
      ...hidingFiles(
        shared,
        hiddenHeaders(root).map((header) => ({ header })),
      ).map((file) => ({ ...file, isInUse: false })),
    ],
    edits: [
      global === undefined
        ? edit('above this line, as the global block', root, ['{', `    ${importOf(options)}`, '}'], false)
        : add(options, 'in the global block', global, formerGlobal, hasOptions),
      ...blocks.map((block, at) =>
        add(token, `at the top of ${block.text}`, block, general[at], at >= general.length && at < imports.length),
      ),
      ...sitesWithoutLog
        .filter((site) => sites.includes(site) || !hasGeneralImport(site))
        .map((site) => edit(`in ${site.text}`, site, SILENT_LOG, false)),
      ...filters,
      ...routes.map((block): Edit => {
        // If the block encloses another check, an import at its top would check the same request twice, and the second
        // check would find no token.
        const enclosesCheck = descendants(block).some((one) => blocks.includes(one) || isCheck(one));
        const where = enclosesCheck
          ? `in a new handle block around each other route of ${block.text}`
          : `at the top of ${block.text}`;
        return { ...edit(where, block, [importOf(token)], false), state: 'optional' };
      }),
      ...root.children
        .filter((site) => !loggingSites.includes(site) && routes.some((block) => lineage(block).includes(site)))
        .flatMap((site) =>
          named(site, 'log').length === 0
            ? [edit(`in ${site.text}`, site, SILENT_LOG, false)]
            : named(site, 'log').flatMap((log) => filterFor(service, log, logsCredentials) ?? []),
        )
        .map((one): Edit => ({ ...one, state: 'optional' })),
    ],
    findings: [
      ...(imports.length > 0 ? findingsIfConnected : []),
      ...conflictsOf(service, global, blocks),
      ...privateLogs(root, sites),
    ],
    uses: general.length > 0 ? 'general' : imports.length > 0 ? 'fitted' : 'none',
    backends,
  };
}

/** Returns the addresses to which a directive forwards requests. Matchers are skipped. */
function backendsOf({ name, file, line, args }: Directive): SiteFit['backends'] {
  return (['reverse_proxy', 'php_fastcgi', 'to'].includes(name) ? args : [])
    .filter((word) => !/^[/@*]/.test(word))
    .map((word) => ({ file, line, address: word.replace(/^\w+:\/\//, '') }));
}

/** Returns the blocks that forward requests to the service's backends without any service's token check. */
function otherRoutes(
  { exemptPaths = [] }: ProxiedService,
  root: Directive,
  blocks: readonly Directive[],
  backends: SiteFit['backends'],
): Directive[] {
  const isCovered = (one: Directive): boolean =>
    blocks.includes(one) ||
    one.children.some(isCheck) ||
    exemptPaths.includes(one.args[0] ?? '') ||
    ['forward_auth', 'handle_errors'].includes(one.name);
  const around = blocks.flatMap(lineage).filter((one) => one !== root);
  const routes = descendants(root)
    .filter((pass) => sharesBackend(backends, backendsOf(pass)) && !lineage(pass).some(isCovered))
    // Unrelated sites share one FastCGI server, so the same address does not imply the same service.
    .filter((pass) => pass.name !== 'php_fastcgi' || lineage(pass).some((one) => around.includes(one)))
    .flatMap(
      (pass) =>
        lineage(pass).find(({ name, parent }) => /^(?:handle|handle_path|route)$/.test(name) || parent === root) ?? [],
    );
  return [...new Set(routes)];
}

/** Returns whether a directive imports the token check of any service. */
function isCheck({ name, args: [path = ''] }: Directive): boolean {
  return name === 'import' && /\/caddy-(?:site|token)\.conf$/.test(path);
}

/** Returns the global options that Rollcall needs, except for those that the Caddyfile sets itself. */
function optionsText(service: ProxiedService, global: Directive | undefined): string {
  const isSetByFile = (option: string): boolean =>
    named(global, option).some(({ args }) => option !== 'log' || (args[0] ?? 'default') === 'default');
  const all = globalOptions(service, [`    ${importOf(`${dirname(service.directory)}/caddy-format.conf`)}`]);
  return generatedText(...Object.entries(all).flatMap(([option, lines]) => (isSetByFile(option) ? [] : lines)));
}

/** Directives whose position matters for the token check: its own, and those that respond to a request. */
const ORDERED =
  /^(?:map|vars|redir|request_header|handle|handle_path|route|respond|reverse_proxy|php_fastcgi|file_server)$/;
/** Positions in an `order` option that are not safely after the token check. */
const EARLY =
  /^(?:first|tracing|map|vars|fs|root|header|request_body|redir|method|rewrite|uri|try_files|basic_?auth|forward_auth|request_header)$/;

/** Returns the settings that prevent the check or the logging from working, and that the operator must change. */
function conflictsOf(service: ProxiedService, global: Directive | undefined, blocks: readonly Directive[]): Finding[] {
  const around = [
    ...new Set(
      blocks.flatMap((block) => [...descendants(block), ...lineage(block).flatMap(({ children }) => children)]),
    ),
  ];
  const conflicts = (lines: readonly Directive[], text: string): Finding[] =>
    lines.map((line) => finding('conflict', line, text));
  return [
    ...conflicts(
      named(global, 'admin').filter(({ args: [address = ''] }) => address !== 'off' && !address.startsWith('unix/')),
      'On a TCP port, the admin endpoint exposes the tokens to every local user. Use a Unix socket.',
    ),
    ...conflicts(
      named(global, 'order').filter(({ args }) => ORDERED.test(args[0] ?? '') && args.some((word) => EARLY.test(word))),
      'With this order option, Caddy could respond before it checks the token.',
    ),
    ...conflicts(
      around.filter(
        ({ name, args }) => ['skip_log', 'log_skip'].includes(name) && !service.exemptPaths?.includes(args[0] ?? ''),
      ),
      'The agent cannot see callers whose requests are not logged. Skip logging only for paths that are exempt from the token check.',
    ),
    ...conflicts(
      around.filter((line) => isCheck(line) && dirname(line.args[0] ?? '') !== service.directory),
      'Another service checks the same requests. Give each service its own handle block.',
    ),
  ];
}

/**
 * Returns a conflict for each line with which an unrelated site hides all its headers or discards its log. The agent's
 * log receives the entries of every site, and can drop headers only by name, so it would record those headers.
 */
function privateLogs(root: Directive, sites: readonly Directive[]): Finding[] {
  const connected = root.children.filter((site) => sites.includes(site) || descendants(site).some(isCheck));
  const ports = connected.flatMap(addressesOf).map(({ port }) => port);
  // `service add` itself asks for a discarded log in wildcard and unnamed sites on the service's port.
  const isFallback = (site: Directive): boolean =>
    addressesOf(site).some(({ host, port }) => /^(?:$|\*)/.test(host) && ports.includes(port));
  return root.children
    .filter((site) => site.name !== '' && !connected.includes(site))
    .flatMap((site) =>
      named(site, 'log')
        .flatMap(descendants)
        .filter(
          ({ name, text }) =>
            ['request', 'request>headers'].includes(name) || (text === 'output discard' && !isFallback(site)),
        ),
    )
    .map((line) =>
      finding(
        'conflict',
        line,
        'The log that the agent reads would still record the headers that this line hides. Remove this log, or delete each secret header by name instead.',
      ),
    );
}

/**
 * Returns a fault for each handler above the import `line`, which would run before the token check. This applies only
 * in a `route` block, because Caddy sorts the directives everywhere else.
 */
function findingsOfOrder(line: Directive): Finding[] {
  const above = line.parent?.name === 'route' ? line.parent.children.slice(0, line.parent.children.indexOf(line)) : [];
  return above
    .filter(({ name }) => /^(?:handle|route|reverse_proxy|php_fastcgi|file_server)/.test(name))
    .map((one) => finding('fault', one, `This ${one.name} skips the token check. Move the import above it.`));
}

function hasGeneralImport(site: Directive): boolean {
  return named(site, 'import').some(({ args }) => args[0]?.endsWith('/caddy-site.conf'));
}

/**
 * Returns the site that serves the URL or, if that site is split into `handle` blocks, the block for the URL's path.
 * The result is empty if no site matches.
 */
function findBlock(sites: readonly Directive[], url: URL): Directive[] {
  const hosts = [url.hostname, url.hostname.replace(/^[^.]*/, '*'), ''];
  const [site] = hosts.flatMap((host) => sites.filter((one) => hostsOf(one, url).includes(host)));
  if (site === undefined) return [];
  const patternsOf = ({ args: [matcher = '*'] }: Directive): readonly string[] =>
    matcher.startsWith('@')
      ? named(site, matcher).flatMap((one) =>
          one.args[0] === 'path' ? one.args.slice(1) : named(one, 'path').flatMap(({ args }) => args),
        )
      : [matcher];
  const [best] = named(site, 'handle', 'handle_path')
    .flatMap((block) => patternsOf(block).map((pattern) => ({ block, pattern })))
    .filter(({ pattern }) =>
      pattern.endsWith('*') ? url.pathname.startsWith(pattern.slice(0, -1)) : pattern === url.pathname,
    )
    .sort((a, b) => b.pattern.length - a.pattern.length);
  return [best?.block ?? site];
}

/** Returns the host names of a site on the port of the URL. The empty name matches every host. */
function hostsOf(site: Directive, url: URL): string[] {
  return addressesOf(site).flatMap(({ host, port }) => (port === portOf(url) ? host : []));
}

function addressesOf({ name, args }: Directive): { host: string; port: string }[] {
  return [name, ...args].flatMap((address) => {
    const [all, scheme, host = '', port] = /^(?:(https?):\/\/)?([\w.*-]*|\[.*\])(?::(\d+))?,?$/.exec(address) ?? [];
    return all === undefined ? [] : { host: host.toLowerCase(), port: port ?? (scheme === 'http' ? '80' : '443') };
  });
}
