/** Judges the includes that a location of a service has now. */
import { generalSetters, headerSetters, headerVariable } from '../nginx.ts';
import type { ProxiedService } from '../proxy.ts';
import { hasSecondCheck } from './nginx-location.ts';
import {
  accessRulesOf,
  effective,
  inherited,
  isInternal,
  ownDirectives,
  passesOf,
  serverOf,
  settersOf,
} from './nginx-tree.ts';
import { type Directive, type Finding, finding, lineage, named } from './site.ts';

export function findingsOfGeneral(service: ProxiedService, location: Directive): Finding[] {
  const setters = generalSetters(service);
  const lists = ['access_log', ...settersOf(location).filter((setter) => setters.includes(setter))];
  const replaced = [
    ...accessRulesOf(location),
    ...lists.flatMap((name) => inherited(location, name).filter(({ args }) => args[0] !== 'off')[0] ?? []),
  ];
  return [
    ...replaced.map((line) =>
      finding(
        ['auth_request', 'uwsgi_param'].includes(line.name) ? 'fault' : 'risk',
        line,
        `The general include turns this ${line.name} off in ${location.text}.`,
      ),
    ),
    ...passesOf(location)
      .filter(({ name }) => !setters.includes(headerSetters.get(name) ?? ''))
      .map(unfiltered),
  ];
}

/** For a location that requests of the service reach, but that has no include. */
export function findingsOfMissing(location: Directive, around: Directive | undefined, isGeneral: boolean): Finding[] {
  if (around === undefined || isInternal(location)) return passesOf(location).map(unfiltered);
  const isOpen = isGeneral
    ? accessRulesOf(location).some(({ parent }) => !lineage(around).includes(parent ?? around))
    : !hasSecondCheck(location);
  if (isOpen) return [finding('fault', location, 'This nested location does not check the token.')];
  const covered = isGeneral ? ['proxy_set_header'] : settersOf(around);
  return passesOf(location)
    .filter(({ name }) => {
      const setter = headerSetters.get(name) ?? '';
      return !covered.includes(setter) || named(location, setter).length > 0;
    })
    .map(unfiltered);
}

/** nginx runs these directives in order, so one above the include can end the run before the check. */
export function findingsOfOrder(location: Directive, include: Directive, isCheckedAgain: boolean): Finding[] {
  const all = ownDirectives(location);
  const skips = ({ name, args }: Directive): boolean =>
    name === 'break' || args[2] === 'break' ? !isCheckedAgain : args[2] === 'last';
  return all
    .slice(0, all.indexOf(include))
    .filter((line) => ['rewrite', 'break'].includes(line.name) && skips(line))
    .map((line) => finding('fault', line, `This ${line.name} skips the token check. Move the include above it.`));
}

export function findingsOfLogs({ header }: ProxiedService, http: Directive, location: Directive): Finding[] {
  const used = effective(location, 'access_log').map(({ args }) => args[1]);
  return named(http, 'log_format')
    .filter(({ args, text }) => used.includes(args[0]) && text.toLowerCase().includes(headerVariable(header)))
    .map((line) => finding('conflict', line, `This format logs the token. Remove ${headerVariable(header)}.`));
}

/** The site's former check still passes every probe until a rotation begins. The text omits the line, which has the token. */
export function findingsOfOwnCheck({ header }: ProxiedService, location: Directive): Finding[] {
  const hasFixedValue = ({ text }: Directive): boolean =>
    /^if \( ?(\$\w+) !?= ["']?[^\s"')$]/.exec(text)?.[1]?.toLowerCase() === headerVariable(header);
  return [location, serverOf(location)]
    .flatMap((block) => named(block, 'if').filter(hasFixedValue))
    .map((line) =>
      finding(
        'risk',
        line,
        `This line compares ${header} with a fixed value. If the value is the token, remove the line, or no rotation can finish.`,
      ),
    );
}

function unfiltered(pass: Directive): Finding {
  return finding('risk', pass, `This ${pass.name} passes the caller’s token and X-Rollcall headers to the service.`);
}
