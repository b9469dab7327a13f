/** Decides what `service check` says about the proxy's own configuration. */
import { isIP } from 'node:net';
import { errorTable } from '@rollcall/core/errors';
import { hintOf } from '@rollcall/core/internal/error-hints';
import type { Finding } from '@rollcall/protocol/internal/proxies';
import type { ServiceCheck } from './evaluate-service.ts';
import type { Site } from './read-site.ts';

export interface SeenSite extends Site {
  readonly hasFormerLines: boolean;
  /** Generated files that `service add` would now write differently. */
  readonly outdated: readonly string[];
  /** The ports of this host that listen on every address. */
  readonly openPorts: readonly number[];
}

export type SiteVerdict = Pick<ServiceCheck, 'problem' | 'warnings'>;

const REPEAT = errorTable.proxy_site_harmed.hint;

export function evaluateSite(site: SeenSite, secret: string): SiteVerdict {
  const { uses, unread, findings, outdated, hasFormerLines } = site;
  if (unread !== undefined) {
    const risks = hasFormerLines
      ? ' The configuration lines from Rollcall 0.3.0 can turn off the site’s own authentication, headers and logging.'
      : '';
    const text = `The proxy’s site configuration was not checked: ${unread}.${risks} Repeat \`rollcall service add\` with --proxy-config FILE.`;
    return { problem: null, warnings: [text] };
  }
  if (uses === 'none')
    return {
      problem: null,
      warnings: [`${site.config[0]} does not contain Rollcall’s lines for this service. ${REPEAT}`],
    };
  // A site that passed this check with 0.3.0 still passes.
  const fails = ({ level }: Finding): boolean =>
    uses === 'fitted' ? level !== 'risk' : level === 'fault' && !hasFormerLines;
  const isConflict = findings.some(({ level }) => level === 'conflict');
  const hint = isConflict ? offerRun(secret) : REPEAT;
  const faults = [
    ...new Set(findings.filter(fails).map(describeFinding)),
    ...outdated.map((path) => `The site has changed since ${path} was written.`),
  ];
  const risks = [...new Set(findings.filter((one) => !fails(one)).map(describeFinding))];
  const hasWayOut = isConflict || site.edits.some(({ state }) => state === 'missing');
  const code = isConflict ? 'proxy_site_conflict' : 'proxy_site_harmed';
  return {
    problem: faults.length === 0 ? null : { code, text: faults.join(' '), hint },
    warnings: [
      ...risks.map((risk, at) =>
        hasWayOut && faults.length === 0 && at === risks.length - 1 ? `${risk} ${hint}` : risk,
      ),
      ...new Set(exposedBackends(site)),
    ],
  };
}

function exposedBackends({ backends, openPorts }: SeenSite): string[] {
  return backends.flatMap(({ file, line, address }) => {
    const [, host = '', port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
    const bypass = 'so callers can bypass the proxy';
    if (!/^(?:localhost|127\..*|0\.0\.0\.0|::1|)$/.test(host))
      return isIP(host) === 0
        ? []
        : `${file}:${line}: The service listens at ${address}, ${bypass} unless a firewall stops them.`;
    return openPorts.includes(Number(port))
      ? `${file}:${line}: The service listens on port ${port} of every address, ${bypass}. Make it listen only on loopback.`
      : [];
  });
}

export function describeFinding({ file, line, text }: Finding): string {
  return `${file}:${line}: ${text}`;
}

/** Returns the advice for a site whose proxy cannot check the token. */
export function offerRun(secret: string): string {
  return hintOf('proxy_site_conflict', { secret });
}
