/**
 * Generates the rules with which HAProxy checks a shared token on behalf of the service behind it, for `rollcall
 * service add`. HAProxy looks up the token's hash in a map that the agent keeps up to date, responds with 401 if it is
 * not there, and logs the token's version. It then removes the token or replaces it with the inner token, a fixed token
 * that the service expects. HAProxy cannot include files, so the operator pastes the rules.
 */
import {
  BASIC_CHALLENGE,
  dropsOtherAuthorization,
  exemptPattern,
  generatedText,
  HOST_TOKEN_PATTERN,
  identifierOf,
  innerValue,
  isAuthorization,
  type ProxiedService,
  type ProxyConfiguration,
  parameterPattern,
  when,
} from './proxy.ts';

/**
 * Returns the files to write for a service, and the general block that the operator pastes into the frontend. The block
 * for a backend, which `fitHaproxy` recommends instead, is one of the files.
 */
export function configureHaproxy(service: ProxiedService): ProxyConfiguration {
  const { directory } = service;
  const inner = innerValue(service);
  const lines = inFrontend(service);
  return {
    files: [
      { path: `${directory}/haproxy-frontend.cfg`, text: generatedText(lines) },
      { path: innerMapOf(service), text: generatedText(when(inner !== undefined, `inner ${inner}`)), isSecret: true },
      { path: `${directory}/haproxy-backend.cfg`, text: generatedText(inBackend(service)) },
    ],
    additions: [{ where: 'in the frontend of the service, above every other http-request rule', lines }],
  };
}

/** Returns the rules for the service's backend. They run after routing, so they affect no other backend. */
export function inBackend(service: ProxiedService): string[] {
  const id = `txn.${identifierOf(service.name)}`;
  const entry = logEntry(
    service,
    id,
    'HTTP/%[req.ver]',
    'req.fhdr(User-Agent),bytes(0,2048)',
    'req.fhdr(X-Forwarded-For)',
  );
  return [
    lookUpVersion(service, id),
    `http-request set-var-fmt(${id}.log) ${entry}`,
    // A frontend has one log format, which belongs to the site. This converter writes a line without it.
    `http-request set-var(${id}.log) var(${id}.log),debug(rollcall,stdout)`,
    ...enforce(service, id, ` if { req.fhdr(Authorization) -i -m reg '${HOST_TOKEN_PATTERN}' }`),
  ];
}

/** Returns the rules for a frontend. They apply to all its requests, and replace its log format. */
function inFrontend(service: ProxiedService): string[] {
  return [
    // Otherwise a failed lookup would keep the version that the block of another service has found.
    ...when(service.hasFormerLines !== true, 'http-request unset-var(txn.version)'),
    lookUpVersion(service, 'txn.version'),
    'http-request set-var(txn.agent) req.fhdr(User-Agent)',
    'http-request set-var(txn.forwarded) req.fhdr(X-Forwarded-For)',
    // Logs a stream when it opens.
    'option logasap',
    // The agent cannot count a caller in a line that was truncated at the default length of 1,024.
    'log stdout len 65535 format raw local0',
    `log-format ${logEntry(service, 'txn.version', '%HV', 'var(txn.agent)', 'var(txn.forwarded)')}`,
    ...enforce(service, 'txn.version', ''),
  ];
}

/**
 * Returns the format of the JSON log line that the agent reads. The line includes the name of the service, because all
 * sections share standard output.
 */
function logEntry(
  { name }: ProxiedService,
  variable: string,
  protocol: string,
  agent: string,
  forwarded: string,
): string {
  return `'{"rollcallService":"${name}","time":"%Ts.%ms","version":"%[var(${variable})]","address":"%ci","connection":"%cp ${protocol}","userAgent":"%[${agent},json(utf8ps)]","forwardedFor":"%[${forwarded},json(utf8ps)]"}'`;
}

/**
 * Returns the rules that reject a request without a valid token, and that rewrite the token and headers of other
 * requests. `variable` contains the token's version. `ifLoginIsDropped` is the HAProxy condition under which an
 * `Authorization` header that does not carry the shared token is removed, or empty to always remove it.
 */
function enforce(service: ProxiedService, variable: string, ifLoginIsDropped: string): string[] {
  const { header, basicUser, queryParameter, innerToken } = service;
  const exempt = exemptPattern(service);
  const isValid = `{ var(${variable}) -m int ge 1 }`;
  const [orExempt, ifValid] = exempt === undefined ? ['', ''] : [` || { pathq -m reg '${exempt}' }`, ` if ${isValid}`];
  const challenge =
    basicUser === undefined
      ? ''
      : ` content-type text/plain string Unauthorized hdr WWW-Authenticate '${BASIC_CHALLENGE}'`;
  const replace = (value: string): string =>
    queryParameter === undefined
      ? `http-request ${value === '' ? `del-header ${header}` : `set-header ${header} ${value}`}`
      : `http-request replace-pathq '^([^?]*[?](.*&)?${parameterPattern(queryParameter)})[^&]*(.*)$' '\\1${value}\\3'`;
  return [
    `http-request return status 401${challenge} unless ${isValid}${orExempt}`,
    ...when(dropsOtherAuthorization(service), `http-request del-header Authorization${ifLoginIsDropped}`),
    'http-request del-header rollcall -m sub',
    ...when(innerToken === undefined || exempt !== undefined, replace('')),
    ...when(innerToken !== undefined, replace(`%[str(inner),map_str(${innerMapOf(service)})]`) + ifValid),
    `http-request add-header X-Rollcall-Version %[var(${variable})]${ifValid}`,
  ];
}

/**
 * Returns the path of the map that contains the inner token. The token has its own file because the block is printed,
 * and because haproxy.cfg is usually readable by all users.
 */
function innerMapOf({ directory }: ProxiedService): string {
  return `${directory}/haproxy-inner.map`;
}

/** Returns the rule that sets `variable` to the version of the request's token, if the token is in the map. */
function lookUpVersion({ tokenFile, header, basicUser, queryParameter }: ProxiedService, variable: string): string {
  const from = (sample: string): string =>
    `http-request set-var(${variable}) ${sample},sha2(256),hex,map_str(${tokenFile}/haproxy.map)`;
  if (queryParameter !== undefined) {
    const parameter = parameterPattern(queryParameter);
    return `${from(`url_param(${queryParameter}),url_dec`)} unless { query -m reg '(^|&)${parameter}.*&${parameter}' }`;
  }
  if (basicUser !== undefined)
    return `${from("req.fhdr(Authorization),regsub('^basic +',,i)")} if { req.fhdr(Authorization) -i -m beg 'basic ' }`;
  return from(isAuthorization(header) ? 'http_auth_bearer(Authorization)' : `req.fhdr(${header})`);
}
