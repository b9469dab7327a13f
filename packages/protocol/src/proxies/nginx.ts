/** Generates the three files with which nginx checks the token and logs its version. */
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

/** `$arg_NAME` would ignore case and repetitions, takes no dash or dot, and is empty in a subrequest. */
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

/** For any location. Its lists replace those that the location inherits; `fitNginx` writes files that do not. */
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

/** For each directive that passes a request on, the one that sets its headers. */
export const headerSetters: ReadonlyMap<string, string> = new Map([
  ['proxy_pass', 'proxy_set_header'],
  ['grpc_pass', 'grpc_set_header'],
  ['uwsgi_pass', 'uwsgi_param'],
  ['scgi_pass', 'scgi_param'],
  ['fastcgi_pass', 'fastcgi_param'],
]);

/** FastCGI locations often inherit their parameters, and fail without them. nginx without HTTP/2 lacks gRPC. */
export function generalSetters({ setsUwsgiParams }: ProxiedService): readonly string[] {
  return ['proxy_set_header', ...when(setsUwsgiParams === true, 'uwsgi_param')];
}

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

export function logOfUnchecked({ name, accessLog }: ProxiedService): string {
  const id = identifierOf(name);
  return `access_log ${quote(accessLog)} ${id} if=$${id}_unlogged;`;
}

/** `login` is the value for an `Authorization` header that does not carry the shared token. */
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

export function setHeader(setter: string, name: string, value: string): string {
  return `${setter} ${headerKey(setter, name)} ${value}${setter.endsWith('_param') ? ' if_not_empty' : ''};`;
}

export function headerKey(setter: string, name: string): string {
  return setter.endsWith('_param') ? headerVariable(name).slice(1).toUpperCase() : name;
}

export function headerVariable(name: string): string {
  return `$http_${name.toLowerCase().replaceAll('-', '_')}`;
}

export function quote(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `"${text.replaceAll(/["\\]/g, '\\$&')}"`;
}
