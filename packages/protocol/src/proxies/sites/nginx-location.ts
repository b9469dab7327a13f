/** Writes the include for one location. Wherever it adds to a list, it repeats what the location has inherited. */
import { UNDECODED } from '@rollcall/core/text';
import { changedHeaders, headerKey, headerVariable, logOfUnchecked, refusal, setHeader } from '../nginx.ts';
import { generatedText, identifierOf, type ProxiedService, when } from '../proxy.ts';
import { accessRulesOf, effective, inherited, isInternal, locationsIn, settersOf } from './nginx-tree.ts';
import { type Directive, descendants, type Finding, finding, lineage, named } from './site.ts';

/**
 * An `if` refuses wrong tokens, but nested locations and `limit_except` skip it. They inherit access rules, so a rule
 * that the site does not use is a second check. Under `satisfy any`, no rule can refuse a request alone.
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

export function hasSecondCheck(location: Directive): boolean {
  return secondCheckOf(location) !== undefined;
}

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
    // Without any access_log, nginx uses a built-in path that no line could repeat.
    when(logs.length > 0, ...(isOff ? [] : repeat(inherited(location, 'access_log'))), logOfUnchecked(service)),
    headerLines(service, location),
  );
}

/** For an internal location. Requests that need no token may use it too, so it only changes headers. */
export function relayingText(service: ProxiedService, location: Directive, isLogged: boolean): string {
  return generatedText(isLogged ? [] : logByMirror(service, location), headerLines(service, location));
}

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

function passesToken({ header }: ProxiedService, { name, args: [key = '', value = ''] }: Directive): boolean {
  return key.toLowerCase() === headerKey(name, header).toLowerCase() && value.toLowerCase() === headerVariable(header);
}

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
