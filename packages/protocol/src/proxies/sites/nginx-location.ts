/**
 * Generates the include that makes one nginx location check a service's shared token, for `fit-nginx.ts`. In nginx, a
 * location that sets a list directive such as `proxy_set_header` no longer inherits that list. So wherever the include
 * adds to a list, it repeats the lines that the location would have inherited.
 */
import { UNDECODED } from '@rollcall/core/text';
import { changedHeaders, headerKey, headerVariable, logOfUnchecked, refusal, setHeader } from '../nginx.ts';
import { generatedText, identifierOf, type ProxiedService, when } from '../proxy.ts';
import { accessRulesOf, effective, inherited, isInternal, locationsIn, settersOf } from './nginx-tree.ts';
import { type Directive, descendants, type Finding, finding, lineage, named } from './site.ts';

/**
 * Returns the access directive that can serve as a second token check in this location, or `undefined` if none can.
 *
 * The first check is an `if`, which nested locations and `limit_except` blocks skip. They do inherit access rules, so
 * an access directive that the site does not use itself can repeat the check. Under `satisfy any`, no single rule can
 * refuse a request.
 */
export function secondCheckOf(location: Directive): 'auth_request' | 'auth_basic' | undefined {
  const top = lineage(location).findLast(({ name }) => name === 'location') ?? location;
  const rules = [top, ...locationsIn(top)].flatMap(accessRulesOf);
  if (rules.length === 0) return 'auth_request';
  const nearby = [...rules, ...effective(top, 'auth_basic'), ...descendants(top)];
  return nearby.some(({ name, args }) => name.startsWith('auth_basic') || (name === 'satisfy' && args[0] === 'any'))
    ? undefined
    : 'auth_basic';
}

/** Returns whether the location can have a second token check. See `secondCheckOf`. */
export function hasSecondCheck(location: Directive): boolean {
  return secondCheckOf(location) !== undefined;
}

/** Returns the include that checks the token, logs the request, and rewrites the forwarded headers. */
export function checkingText(service: ProxiedService, location: Directive): string {
  const logs = effective(location, 'access_log');
  const second = secondCheckOf(location);
  const isOff = logs.some(({ args }) => args[0] === 'off');
  return generatedText(
    refusal(service),
    when(second !== undefined && named(location, 'satisfy').length === 0, 'satisfy all;'),
    when(
      second === 'auth_basic',
      '# Is off for a valid token, and otherwise knows no user.',
      `auth_basic $${identifierOf(service.name)}_realm;`,
      'auth_basic_user_file /dev/null;',
    ),
    second === 'auth_request' ? `auth_request ${checkPath(service)};` : logByMirror(service, location),
    // Without any access_log, nginx logs to a built-in path. Adding one would replace that log, and no line could
    // restore it.
    when(logs.length > 0, ...(isOff ? [] : repeat(inherited(location, 'access_log'))), logOfUnchecked(service)),
    headerLines(service, location),
  );
}

/**
 * Returns the include for an internal location that receives redirected requests. Requests that need no token may also
 * reach it, so the include rewrites headers without checking the token. Unless `isLogged` says that requests were
 * logged before the redirect, it also logs them.
 */
export function relayingText(service: ProxiedService, location: Directive, isLogged: boolean): string {
  return generatedText(isLogged ? [] : logByMirror(service, location), headerLines(service, location));
}

/** Returns the lines of a location, or inherited by it, with which the generated include cannot work. */
export function conflictsOf(service: ProxiedService, location: Directive): Finding[] {
  const isChecked = hasSecondCheck(location) || isInternal(location);
  const deniesAll = ({ children }: Directive): boolean =>
    children.map(({ text }) => text).join() === 'deny all' && effective(location, 'satisfy')[0]?.args[0] !== 'any';
  return [
    ...named(location, 'limit_except')
      .filter((block) => !isChecked && !deniesAll(block))
      .map((block) =>
        finding('conflict', block, 'With the site’s access rules, limit_except would skip the token check.'),
      ),
    ...named(location, ...settersOf(location))
      .filter((line) => passesToken(service, line))
      .map((line) => finding('conflict', line, 'This line would pass the shared token to the service. Remove it.')),
    ...['access_log', ...settersOf(location)]
      .flatMap((name) => inherited(location, name))
      .filter(({ text }) => text.includes(UNDECODED))
      .map((line) => finding('conflict', line, 'The include cannot repeat this line, because it is not in UTF-8.')),
    ...named(location, 'mirror')
      .filter(({ args }) => args[0] === 'off' && secondCheckOf(location) !== 'auth_request')
      .map((line) => finding('conflict', line, 'With mirror off, nginx cannot log the start of a request.')),
  ];
}

/**
 * Returns the lines that set the forwarded headers: the inherited ones, and then Rollcall's for each header that the
 * site does not set itself.
 */
function headerLines(service: ProxiedService, location: Directive): string[] {
  const changed = changedHeaders(service, `$${identifierOf(service.name)}_login`);
  return settersOf(location).flatMap((setter) => {
    const kept = effective(location, setter).filter((line) => !passesToken(service, line));
    const isSetBySite = (name: string): boolean =>
      kept.some(({ args }) => args[0]?.toLowerCase() === headerKey(setter, name).toLowerCase());
    return [
      ...repeat(kept.filter(({ parent }) => parent !== location)),
      ...changed.filter(([name]) => !isSetBySite(name)).map((header) => setHeader(setter, ...header)),
    ];
  });
}

/** Returns whether a header directive forwards the caller's token header unchanged. */
function passesToken({ header }: ProxiedService, { name, args: [key = '', value = ''] }: Directive): boolean {
  return key.toLowerCase() === headerKey(name, header).toLowerCase() && value.toLowerCase() === headerVariable(header);
}

/** Returns the lines that log the start of a request through a `mirror` subrequest to the check location. */
function logByMirror(service: ProxiedService, location: Directive): string[] {
  const mirrors = effective(location, 'mirror').filter(({ args }) => args[0] !== 'off');
  return [
    '# Logs a request when it starts.',
    `mirror ${checkPath(service)};`,
    ...repeat(mirrors.filter(({ parent }) => parent !== location)),
    ...when(mirrors.length + named(location, 'mirror_request_body').length === 0, 'mirror_request_body off;'),
  ];
}

function checkPath({ name }: ProxiedService): string {
  return `/${identifierOf(name)}_check`;
}

function repeat(directives: readonly Directive[]): string[] {
  return directives.map(({ text }) => `${text}; # inherited`);
}
