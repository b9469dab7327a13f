/**
 * Generates the configuration with which Caddy checks a shared token on behalf of the service behind it, for `rollcall
 * service add`. Caddy looks up each token in a map that the agent keeps up to date, responds with 401 if it is not
 * there, and logs the token's version so that the agent can see who still uses an old one. Before it forwards a
 * request, Caddy removes the token or replaces it with the inner token, a fixed token that the service expects.
 */
import { dirname } from 'node:path';
import {
  BASIC_CHALLENGE,
  dropsOtherAuthorization,
  exemptPattern,
  generatedText,
  HOST_TOKEN_PATTERN,
  identifierOf,
  innerValue,
  type ProxiedService,
  type ProxyConfiguration,
  parameterPattern,
  when,
} from './proxy.ts';

/**
 * Returns the files to write for a service, and the general `import` lines that the operator adds to the Caddyfile. The
 * general lines are the same for every site. `fitCaddy` instead adapts the imports to an existing Caddyfile.
 */
export function configureCaddy(service: ProxiedService): ProxyConfiguration {
  const { directory } = service;
  const shared = dirname(directory);
  const global = `${shared}/caddy-global.conf`;
  const site = `${directory}/caddy-site.conf`;
  const isSecret = service.innerToken !== undefined;
  const defaultLog = logFilter(['request>headers delete', WITHOUT_QUERY]);
  return {
    files: [
      { path: global, text: generatedText(...Object.values(globalOptions(service, defaultLog))) },
      { path: site, text: generatedText(SILENT_LOG, check(service, 'rollcall', '')), isSecret },
      {
        path: `${directory}/caddy-token.conf`,
        text: generatedText(check(service, identifierOf(service.name), HOST_TOKEN_PATTERN)),
        isSecret,
      },
      { path: `${directory}/caddy-usage.conf`, text: usageLog(service) },
      {
        path: `${shared}/caddy-format.conf`,
        text: generatedText(logFilter([importOf(`${shared}/caddy-hide-*.conf`)])),
      },
      ...hidingFiles(shared, [service, { header: 'X-Node-Token' }]),
      ...CREDENTIAL_HEADERS.filter(
        (name) => name !== canonical(service.header) || service.queryParameter !== undefined,
      ).map((name) => omittingFile(shared, name)),
    ],
    additions: [
      { where: 'in the global block, once for all services', lines: [importOf(global)] },
      { where: 'in the site of the service', lines: [importOf(site)] },
    ],
  };
}

/** The credential headers that Caddy logs when `log_credentials` is set. */
const CREDENTIAL_HEADERS = ['Authorization', 'Proxy-Authorization', 'Cookie'];
const WITHOUT_QUERY = 'request>uri regexp [?].* ""';

/** A `log` block that discards its output. Without any `log`, a site produces no entries for the global logs. */
export const SILENT_LOG: readonly string[] = ['log {', '    output discard', '}'];

/**
 * Returns the lines for Caddy's global block, keyed by option. Caddy allows each option only once, so the keys let a
 * caller omit the options that the Caddyfile already sets. `defaultLog` is the body of the default log.
 */
export function globalOptions(
  { adminDirectory, directory }: ProxiedService,
  defaultLog: readonly string[],
): Record<string, string[]> {
  return {
    admin: [
      '# On its TCP port, the admin endpoint would show the tokens to every local user.',
      `admin ${quote(`unix/${adminDirectory}/admin.sock`)}`,
    ],
    grace_period: ['# Otherwise a stopping Caddy waits for every event stream.', 'grace_period 3s'],
    log: ['# Caddy logs each failed request here.', 'log default {', ...defaultLog, '}'],
    usage: [importOf(`${dirname(directory)}/*/caddy-usage.conf`)],
  };
}

/**
 * Returns the log filter files that remove tokens in the given headers or query strings from logs. `shared` is the
 * directory that all services share. Logs are shared too, so each log hides the tokens of all services. Each field has
 * exactly one file, because Caddy refuses a second filter for the same field.
 */
export function hidingFiles(
  shared: string,
  placements: readonly Pick<ProxiedService, 'header' | 'queryParameter'>[],
): ProxyConfiguration['files'] {
  const headers = placements.map(({ header, queryParameter }) =>
    queryParameter === undefined ? canonical(header) : 'Referer',
  );
  const hasQuery = placements.some(({ queryParameter }) => queryParameter !== undefined);
  return [
    ...[...new Set(headers)].flatMap((name) => {
      const file = omittingFile(shared, name);
      return [{ ...file, path: `${shared}/caddy-hide-header-${name}.conf` }, file];
    }),
    ...(hasQuery ? [{ path: `${shared}/caddy-hide-query.conf`, text: generatedText(WITHOUT_QUERY) }] : []),
  ];
}

/**
 * Returns a filter file that removes a header from the logs that the agent reads. Only those logs import it, so the
 * sites' own logs keep the header.
 */
function omittingFile(shared: string, header: string): ProxyConfiguration['files'][number] {
  return { path: `${shared}/caddy-omit-${header}.conf`, text: generatedText(`request>headers>${header} delete`) };
}

/** Returns a header name in canonical case, such as `X-Api-Key`. Caddy's log filters match only this spelling. */
export function canonical(header: string): string {
  return header.toLowerCase().replaceAll(/\b[a-z]/g, (letter) => letter.toUpperCase());
}

/** Returns the definition of the log from which the agent reads the service's callers and their token versions. */
function usageLog({ name, accessLog, directory }: ProxiedService): string {
  const fields = [
    importOf(`${dirname(directory)}/caddy-omit-*.conf`),
    'request>uri delete',
    'resp_headers>Location delete',
    'resp_headers>Set-Cookie delete',
  ];
  return generatedText(
    '# Caddy picks the log of a site by the exact Host header, so only a global log gets every request.',
    `log ${identifierOf(name)} {`,
    `    output file ${quote(accessLog)}`,
    '    # An include would take these entries out of the default log.',
    '    exclude admin tls http.handlers http.log.error',
    logFilter(fields, ['wrap json {', '    message_key rollcallAllSites', '}']),
    '}',
  );
}

/**
 * Returns the directives that check the token, record its version for the log, and remove or replace the token. `id` is
 * the prefix for variables and matchers. If the service does not keep other `Authorization` headers, the directives
 * also remove one that matches the regular expression `droppedLogin`.
 */
function check(service: ProxiedService, id: string, droppedLogin: string): string[] {
  const { name, basicUser, queryParameter, tokenFile } = service;
  const header = canonical(service.header);
  const exempt = exemptPattern(service);
  const inner = innerValue(service);
  const version = `{http.vars.${id}_version}`;
  const isValid = `expression ${version}.matches("^[0-9]+$")`;
  const logHeaders = [`    X-Rollcall-Service ${name}`, `    X-Rollcall-Version ${version}`];
  const replace = (matcher: string, value: string | undefined): string[] => [
    `request_header ${matcher} -*Rollcall*`,
    queryParameter === undefined
      ? `request_header ${matcher} ${value === undefined ? `-${header}` : `${header} ${quote(value)}`}`
      : `uri ${matcher} replace ${queryParameter}={${id}_token} ${quote(`${queryParameter}=${value ?? ''}`)}`,
  ];
  return [
    `map {http.request.${queryParameter === undefined ? `header.${header}` : `uri.query.${queryParameter}`}} {${id}_version} {`,
    `    ${importOf(`${tokenFile}/caddy.map`)}`,
    '    default ""',
    '}',
    when(
      queryParameter !== undefined,
      `map {http.request.uri.query} {${id}_token} {`,
      `    ~(?:^|&)${parameterPattern(queryParameter ?? '')}([^&]*) $1`,
      '}',
    ),
    '# Caddy evaluates a map at each use, even after the token was removed.',
    `vars ${id}_version {${id}_version}`,
    '# For the log. An error skips deferred headers, and 100 Continue clears the others.',
    ['header {', ...logHeaders, '}'],
    ['header {', ...logHeaders, '    defer', '}'],
    `@${id}_valid ${isValid}`,
    `@${id}_refused {`,
    `    not ${isValid}`,
    when(exempt !== undefined, `    not expression {http.request.orig_uri}.matches("${exempt}")`),
    '}',
    when(basicUser !== undefined, `header @${id}_refused WWW-Authenticate ${quote(BASIC_CHALLENGE)}`),
    '# Unlike respond, redir runs before the handle and route blocks of the site.',
    `redir @${id}_refused / 401`,
    when(
      dropsOtherAuthorization(service),
      `@${id}_login header_regexp Authorization ${quote(`(?i)${droppedLogin}`)}`,
      `request_header @${id}_login -Authorization`,
    ),
    replace(`@${id}_valid`, inner),
    `request_header @${id}_valid X-Rollcall-Version ${version}`,
    when(exempt !== undefined, `@${id}_exempt not ${isValid}`, ...replace(`@${id}_exempt`, undefined)),
  ].flat();
}

function logFilter(fields: readonly string[], wrap: readonly string[] = ['wrap json']): string[] {
  const indent = (lines: readonly string[]): string[] => lines.map((line) => `    ${line}`);
  return indent(['format filter {', ...indent([...wrap, 'fields {', ...indent(fields), '}']), '}']);
}

/** Returns the Caddyfile line that imports `path`, quoted if necessary. */
export function importOf(path: string): string {
  return `import ${quote(path)}`;
}

function quote(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `\`${text}\``;
}
