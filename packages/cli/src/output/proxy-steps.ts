/** Tells the user of `service add` how to change the proxy's configuration. */
import { dirname } from 'node:path';
import { printable } from '@rollcall/core/wording';
import { type Edit, importOf } from '@rollcall/protocol/internal/proxies';
import { describeFinding, offerRun } from '../services/evaluate-site.ts';
import type { FittedPlan } from '../services/fit-service.ts';
import { type ProxyName, proxies } from '../services/proxies.ts';
import type { Site } from '../services/read-site.ts';
import { indented, type View, wrap } from './page.ts';

const REMOVAL =
  'The proxy removes the token from each request. If the service still checks a token, first repeat this command with --inner-token-file.';
const BYPASS = 'The service’s own port still accepts the inner token, so make the service listen only on loopback.';
const STATES = { missing: '', present: ' (already there)', optional: ', if it belongs to this service' } as const;

export function conflictsOf(site: Site | undefined): string[] {
  return [...new Set(site?.findings.filter(({ level }) => level === 'conflict').map(describeFinding))];
}

/** None if the site is refused. The general lines, if there are no fitted ones. */
export function editsOf({ site, additions, proxied }: FittedPlan, proxy: ProxyName | undefined): readonly Edit[] {
  if (site !== undefined && site.edits.length > 0) return conflictsOf(site).length > 0 ? [] : site.edits;
  const general = additions.map((one): Edit => ({ ...one, state: 'missing' }));
  if (proxy !== 'caddy' || proxied === undefined) return general;
  const lines = [importOf(`${dirname(proxied.directory)}/caddy-format.conf`)];
  return [...general, { where: 'in each log block of that site, to hide the token', lines, state: 'missing' }];
}

export function formatProxySteps(plan: FittedPlan, proxy: ProxyName, hasSystemd: boolean, view: View): string[] {
  const { site, proxied, tokenFile } = plan;
  const say = (text: string): string[] => wrap(text, view.width);
  const conflicts = conflictsOf(site);
  const edits = editsOf(plan, proxy);
  const refusal = [
    `${proxy} cannot check the token without changing this site:`,
    ...conflicts.flatMap((text) => indented(text, view, 2)),
    ...say(offerRun(tokenFile.secret)),
  ];
  if (edits.length === 0) return refusal;
  const unfitted = `These are generic lines, not adapted to your site (${site?.unread ?? `no site in ${site?.config[0]} serves the URL`}). They can turn off a site’s own authentication, headers and logging. After you have written the site’s configuration, and before ${proxy} loads it, repeat this command with --proxy-config FILE and make the edits that it prints.`;
  return [
    ...(conflicts.length > 0 ? [...refusal, 'If you accept that change, continue below.', ''] : []),
    ...say(proxied?.innerToken === undefined ? REMOVAL : BYPASS),
    '',
    `The configuration of ${proxy} needs these lines:`,
    // The lines are not wrapped, so that they can be copied.
    ...edits.flatMap(({ where, lines, state }) => [
      view.style.dim(`  # ${printable(where)}${STATES[state]}`),
      ...lines.map((line) => `  ${printable(line)}`),
    ]),
    ...(site?.edits.length === 0 && conflicts.length === 0 ? say(unfitted) : []),
    ...say(proxies[proxy].activate(proxied?.accessLog ?? '', hasSystemd)),
  ];
}
