/**
 * Generates the three files with which nginx checks a shared token on behalf of the service behind it, for `rollcall
 * service add`: one each for the `http`, `server` and `location` contexts. nginx looks up each token in a map that the
 * agent keeps up to date, responds with 401 if it is not there, and logs the token's version. It then removes the token
 * or replaces it with the inner token, a fixed token that the service expects.
 */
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
 * Returns the files to write for a service, and the general `include` lines that the operator adds. The general lines
 * are the same for every site. `fitNginx` instead generates a separate include for each existing location.
 */
export function configureNginx(service: ProxiedService): ProxyConfiguration {
  const id = identifierOf(service.name);
  const pathOf = (context: string): string => `${service.directory}/nginx-${context}.conf`;
  const include = (context: string): string[] => [`include ${quote(pathOf(context))};`];
  return {
    files: [
      { path: pathOf('http'), text: inHttp(service, id), isSecret: service.innerToken !== undefined },
      { path: pathOf('server'), text: inServer(service, id) },
      { path: pathOf('location'), text: inLocation(service, id) },
    ],
    additions: [
      { where: 'above the server block', lines: include('http') },
      { where: 'at the top of the server block', lines: include('server') },
      { where: 'in each location of the service', lines: include('location') },
    ],
  };
}

/** Returns the maps that derive the token's version and the decision to refuse a request, and the log format. */
function inHttp(service: ProxiedService, id: string): string {
  const { header, queryParameter, tokenFile } = service;
  const inner = innerValue(service);
  const exempt = exemptPattern(service);
  const token = queryParameter === undefined ? headerVariable(header) : `$${id}_token`;
  return generatedText(
    '# Unlike set and map, geo expands no variables in its value.',
    `geo $${id}_inner { default ${quote(inner ?? '')}; }`,
    `map $${id}_accepted $${id}_pass { "" ""; default $${id}_inner; }`,
    queryParameter === undefined ? [] : queryMaps(queryParameter, id, inner === undefined ? '' : `$${id}_pass`),
    `map ${token} $${id}_version {`,
    '    default "";',
    `    include ${quote(`${tokenFile}/nginx.map`)};`,
    '}',
    `map $${id}_version $${id}_accepted { "~^[0-9]+$" $${id}_version; }`,
    when(exempt !== undefined, `map $request_uri $${id}_required { "~${exempt}" 0; default 1; }`),
    `map $${id}_accepted $${id}_refused { "" ${exempt === undefined ? 1 : `$${id}_required`}; default 0; }`,
    `map $http_authorization $${id}_login { "~*${HOST_TOKEN_PATTERN}" ""; default $http_authorization; }`,
    `map $${id}_refused $${id}_realm { 0 off; default service; }`,
    `map "" $${id}_unlogged { default 0; }`,
    `log_format ${id} escape=json`,
    `    '{"time":"$msec","version":"$${id}_version","address":"$remote_addr",'`,
    `    '"connection":"$remote_port $server_protocol",'`,
    `    '"userAgent":"$http_user_agent","forwardedFor":"$http_x_forwarded_for"}';`,
  );
}

/**
 * Returns the maps that extract the token from the query string, and that build a query with `replacement` in its
 * place. `$arg_NAME` is unsuitable: it ignores case and repetitions, allows no dash or dot in the name, and is empty in
 * a subrequest.
 */
function queryMaps(name: string, id: string, replacement: string): string[] {
  const parameter = parameterPattern(name);
  return [
    `map $request_uri $${id}_token {`,
    `    "~^[^?]*[?](?:.*&)?${parameter}.*&${parameter}" "";`,
    `    "~^[^?]*[?](?:.*&)?${parameter}([^&]*)" $1;`,
    '}',
    `map $request_uri $${id}_args {`,
    // The map behind the replacement would reset numbered captures.
    `    "~^[^?]*[?](?<rollcall_head>(?:.*&)?${parameter})[^&]*(?<rollcall_tail>.*)$" $rollcall_head${replacement}$rollcall_tail;`,
    '}',
  ];
}

/** Returns the lines for the `server` block, including the internal location that checks and logs each request. */
function inServer({ accessLog }: ProxiedService, id: string): string {
  return generatedText(
    '# Exempts the check from the rewrites of the server.',
    `if ($uri = /${id}_check) { break; }`,
    '# Evaluates the maps now. In a location, their patterns would reset captures such as $1.',
    ['refused', 'login'].map((name) => `if ($${id}_${name}) { }`),
    '# Also logs a request when it starts, so that the agent sees open streams and internal redirects.',
    `location = /${id}_check {`,
    '    internal;',
    '    log_subrequest on;',
    '    client_max_body_size 0;',
    `    access_log ${quote(accessLog)} ${id};`,
    `    set $${id}_unlogged 0;`,
    `    if ($${id}_refused) { return 401 "Unauthorized"; }`,
    '    return 204;',
    '}',
  );
}

/**
 * Returns the general include, which works in any location. Its list directives, such as `proxy_set_header`, replace
 * those that the location would inherit. `fitNginx` generates files that keep the inherited ones.
 */
function inLocation(service: ProxiedService, id: string): string {
  const headers = changedHeaders(service, '""');
  return generatedText(
    refusal(service),
    '# nginx skips the lines above after a break, in limit_except and in nested locations. A return skips the next two.',
    'satisfy all;',
    `auth_request /${id}_check;`,
    logOfUnchecked(service),
    when(
      service.queryParameter !== undefined,
      `auth_request_set $args $${id}_args;`,
      '# Each error message would quote the URL with the token.',
      'error_log stderr emerg;',
    ),
    generalSetters(service).flatMap((setter) => headers.map((header) => setHeader(setter, ...header))),
  );
}

/** Maps each directive that forwards a request to the directive that sets the forwarded headers (its "setter"). */
export const headerSetters: ReadonlyMap<string, string> = new Map([
  ['proxy_pass', 'proxy_set_header'],
  ['grpc_pass', 'grpc_set_header'],
  ['uwsgi_pass', 'uwsgi_param'],
  ['scgi_pass', 'scgi_param'],
  ['fastcgi_pass', 'fastcgi_param'],
]);

/**
 * Returns the header directives that the general include uses. It omits FastCGI, because such locations often inherit
 * their parameters and fail without them. It omits gRPC, which nginx lacks if it was built without HTTP/2.
 */
export function generalSetters({ setsUwsgiParams }: ProxiedService): readonly string[] {
  return ['proxy_set_header', ...when(setsUwsgiParams === true, 'uwsgi_param')];
}

/** Returns the lines for a location that respond with 401 to a request that needs a valid token and has none. */
export function refusal({ name, basicUser }: ProxiedService): string[] {
  const id = identifierOf(name);
  return [
    `set $${id}_unlogged 1;`,
    `if ($${id}_refused) {`,
    ...when(basicUser !== undefined, `    add_header WWW-Authenticate '${BASIC_CHALLENGE}' always;`),
    '    return 401 "Unauthorized\\n";',
    '}',
  ];
}

/** Returns the `access_log` line for requests that the internal check location has not logged, such as refused ones. */
export function logOfUnchecked({ name, accessLog }: ProxiedService): string {
  const id = identifierOf(name);
  return `access_log ${quote(accessLog)} ${id} if=$${id}_unlogged;`;
}

/**
 * Returns the headers to set on a forwarded request, with their values in nginx syntax. An empty value removes the
 * header. `login` is the value for an `Authorization` header that does not carry the shared token.
 */
export function changedHeaders(service: ProxiedService, login: string): (readonly [name: string, value: string])[] {
  const { name, header, queryParameter } = service;
  const id = identifierOf(name);
  return [
    ...(queryParameter === undefined ? [[header, `$${id}_pass`] as const] : []),
    ...(dropsOtherAuthorization(service) ? [['Authorization', login] as const] : []),
    ['X-Rollcall-Host', '""'],
    ['X-Rollcall-Identity', '""'],
    ['X-Rollcall-Version', `$${id}_accepted`],
  ];
}

/** Returns the line that sets a forwarded header with the directive `setter`. */
export function setHeader(setter: string, name: string, value: string): string {
  return `${setter} ${headerKey(setter, name)} ${value}${setter.endsWith('_param') ? ' if_not_empty' : ''};`;
}

/** Returns the name under which `setter` expects a header: `HTTP_X_TOKEN` for a `*_param` directive, else `X-Token`. */
export function headerKey(setter: string, name: string): string {
  return setter.endsWith('_param') ? headerVariable(name).slice(1).toUpperCase() : name;
}

/** Returns the nginx variable that contains a request header, such as `$http_x_token`. */
export function headerVariable(name: string): string {
  return `$http_${name.toLowerCase().replaceAll('-', '_')}`;
}

/** Returns `text` as one word of nginx configuration, quoted and escaped if necessary. */
export function quote(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `"${text.replaceAll(/["\\]/g, '\\$&')}"`;
}
