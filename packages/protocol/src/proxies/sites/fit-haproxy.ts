/**
 * Fits a service into an existing HAProxy configuration: finds the service's backends, says where to paste the rules
 * that check the shared token, and validates the rules that were already pasted. A "lookup" is the rule that looks up a
 * token in the agent's map, and marks a pasted block. The "general" block is the one for a whole frontend, which this
 * module proposes to replace with the block for a backend.
 */
import { inBackend } from '../haproxy.ts';
import type { ProxiedService } from '../proxy.ts';
import { sharesBackend, uncheckedRoute } from './other-routes.ts';
import {
  type Directive,
  type Edit,
  edit,
  type Finding,
  finding,
  NO_SITE,
  named,
  portOf,
  QUERY_IN_LOG,
  type SiteFit,
} from './site.ts';

const ABOVE = 'above every other http-request rule';

/**
 * Returns the edits and findings for a service in the parsed configuration `root`. The search for backends starts at
 * the sections that already contain the service's lookup, or else at those that bind the port of `url`. Unless it finds
 * exactly one backend, the edit leaves the choice to the operator.
 */
export function fitHaproxy(service: ProxiedService, url: URL, root: Directive): SiteFit {
  const sections = named(root, 'frontend', 'backend', 'listen');
  const lookups = sections.flatMap(lookupsOf).filter(({ text }) => text.includes(`(${service.tokenFile}/haproxy.map)`));
  const connected = sections.filter((section) => lookups.some(({ parent }) => parent === section));
  const bound = sections.filter((section) =>
    named(section, 'bind').some(({ args: [addresses = ''] }) => `${addresses},`.includes(`:${portOf(url)},`)),
  );
  const starts = connected.length > 0 ? connected : bound;
  const backends = [...new Set(starts.flatMap((section) => backendsOf(sections, section)))];
  const lines = inBackend(service);
  const uses = lookups.some(isGeneral) ? 'general' : lookups.length > 0 ? 'fitted' : 'none';
  const isPresent = backends.length > 0 && backends.every((section) => hasBlock(section, lines));
  const where = `${ABOVE}${uses === 'none' || isPresent ? '' : '; remove the former block'}`;
  const [onlyBackend] = backends.length === 1 ? backends : [];
  const choice = backends.length === 0 ? '' : ` (one of ${backends.map(({ args }) => args[0]).join(', ')})`;
  const pasteEdit: Edit =
    onlyBackend === undefined
      ? { where: `in the backend of the service${choice}, ${where}`, lines, state: isPresent ? 'present' : 'missing' }
      : edit(`in ${onlyBackend.text}, ${where}`, onlyBackend, lines, isPresent);
  const isTcp = (section: Directive): boolean => modeOf(root, section) !== 'http';
  const servers = backends.flatMap(serversOf);
  const checked = sections.filter((one) => lookupsOf(one).length > 0).flatMap((one) => backendsOf(sections, one));
  const routes = (uses === 'none' ? [] : sections).filter(
    (one) => !checked.includes(one) && sharesBackend(servers, serversOf(one)),
  );
  return {
    ...NO_SITE,
    edits: [
      pasteEdit,
      ...routes
        .filter((one) => !isTcp(one))
        .map((one): Edit => ({ ...edit(`in ${one.text}, ${ABOVE}`, one, lines, false), state: 'optional' })),
    ],
    uses,
    findings: [
      ...(backends.every(isTcp) ? backends : connected.filter(isTcp)).map((section) =>
        finding('conflict', section, 'This section has mode tcp, in which HAProxy cannot read the token.'),
      ),
      ...lookups.flatMap((lookup) => findingsOf(lookup, lookup.parent ?? root, sections, lines)),
      ...routes.map(uncheckedRoute),
      ...(service.queryParameter === undefined || uses === 'general' ? [] : bound).map((one) =>
        finding('risk', one, QUERY_IN_LOG),
      ),
      ...(uses === 'none' && onlyBackend === undefined ? [] : [...new Set([...bound, ...backends])]).flatMap((one) =>
        readersOfToken(service, one),
      ),
    ],
    backends: servers,
  };
}

function serversOf(section: Directive): SiteFit['backends'] {
  return named(section, 'server').map(({ file, line, args }) => ({ file, line, address: args[1] ?? '' }));
}

/** Returns the problems of the pasted block that `lookup` belongs to. `lines` is the block that is generated now. */
function findingsOf(
  lookup: Directive,
  section: Directive,
  sections: readonly Directive[],
  lines: readonly string[],
): Finding[] {
  const found = section.children
    .slice(0, section.children.indexOf(lookup))
    .filter(({ name, args }) => name === 'http-request' && args[0] === 'allow')
    .map((rule) => finding('risk', rule, 'Requests that this rule allows skip the token check.'));
  if (lookupsOf(section).length > 1)
    found.push(
      finding(
        'fault',
        lookup,
        'Several services share this section, so a token grants access to all of them or to none.',
      ),
    );
  else if (backendsOf(sections, section).length > 1)
    found.push(finding('risk', lookup, 'The token check applies to every backend of this frontend.'));
  if (isGeneral(lookup))
    found.push(finding('risk', lookup, 'The frontend block replaces the format of the site’s log.'));
  else if (!hasBlock(section, lines))
    found.push(finding('fault', lookup, 'This block differs from the block that Rollcall generates now.'));
  return found;
}

/** Returns a conflict for each line that logs the token's header, or uses it to choose a server. */
function readersOfToken({ header, queryParameter }: ProxiedService, section: Directive): Finding[] {
  const mention = new RegExp(`^(?:balance|stick|capture|http-request capture) .*[( ]${header}[) ]`, 'i');
  return section.children
    .filter(({ text }) => queryParameter === undefined && mention.test(text))
    .map((line) => finding('conflict', line, 'This line logs the token, or uses the token to choose a server.'));
}

/** Returns the token lookups of all services in a section. */
function lookupsOf(section: Directive): Directive[] {
  return named(section, 'http-request').filter(({ text }) => /sha2\(256\),hex,map_str\(.*\/haproxy\.map\)/.test(text));
}

/** Returns whether a lookup belongs to the general block for a frontend. */
function isGeneral({ args }: Directive): boolean {
  return args[0] === 'set-var(txn.version)';
}

/** Returns whether the section's `http-request` rules contain exactly these lines, consecutively. */
function hasBlock(section: Directive, lines: readonly string[]): boolean {
  return named(section, 'http-request')
    .map(({ text }) => `${text}\n`)
    .join('')
    .includes(`${lines.join('\n')}\n`);
}

/**
 * Returns the sections to which `section` can route requests, including itself unless it is a frontend. If it computes
 * a backend's name at run time, all backends count.
 */
function backendsOf(sections: readonly Directive[], section: Directive): Directive[] {
  const names = named(section, 'use_backend', 'default_backend').map(({ args: [name = ''] }) => name);
  const isDynamic = names.some((name) => name.includes('%['));
  return sections.filter(
    (one) => one.name !== 'frontend' && (one === section || isDynamic || names.includes(one.args[0] ?? '')),
  );
}

/** Returns the mode of a section: its own, else that of its `defaults` section, else HAProxy's default `tcp`. */
function modeOf(root: Directive, section: Directive): string {
  const from = section.args.at(-2) === 'from' ? section.args.at(-1) : undefined;
  const defaults = root.children
    .slice(0, root.children.indexOf(section))
    .findLast(
      ({ name, args }) => name === 'defaults' && (from === undefined ? section.name !== name : args[0] === from),
    );
  return named(section, 'mode').at(-1)?.args[0] ?? (defaults === undefined ? 'tcp' : modeOf(root, defaults));
}
