/** Plans `service add` with what the proxy's own configuration requires. */
import { dirname, resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { hidingFiles } from '@rollcall/protocol/internal/proxies';
import type { ConfigFile } from '../config/config-files.ts';
import type { Io } from '../ports.ts';
import { describeFinding, offerRun } from './evaluate-site.ts';
import { type AgentSetup, tokenFilesOf } from './local-agent.ts';
import { planService, proxyDirectoryOf, type ServicePlan, type WantedService, withReaders } from './plan-service.ts';
import { readRecord, recordFile } from './proxy-record.ts';
import { readSite, type Site } from './read-site.ts';

export interface FittedPlan extends ServicePlan {
  readonly site?: Site;
  /** The site does not use these yet, so writing them is no change. */
  readonly spareFiles: readonly ConfigFile[];
}

/** Fails for the site's sake only with `--proxy-config`, so that scripts which paste the general lines keep working. */
export async function fitService(io: Io, setup: AgentSetup, wanted: WantedService): Promise<FittedPlan> {
  const { name, proxy, proxyConfig, exemptPaths = [] } = wanted;
  const directory = proxyDirectoryOf(setup, name);
  const found = proxy === undefined ? undefined : await readRecord(io.configFiles, directory);
  const former = found?.proxy === proxy ? found : undefined;
  const hasFormerLines = former?.hasFormerLines === true;
  const draft = planService(setup, { ...wanted, hasFormerLines });
  const { tokenFile, proxied } = draft;
  if (proxy === undefined || proxied === undefined) return { ...draft, spareFiles: [] };

  const config = proxyConfig?.map((path) => resolve(path)) ?? former?.config ?? [];
  const site = await readSite(io, { proxy, config }, tokenFile, proxied);
  if (proxyConfig !== undefined) assertFits(site, tokenFile.secret);
  // With a readable configuration, fitted files filter uwsgi requests, and the general one stays as in 0.3.0.
  const isWanted = former === undefined ? site.unread !== undefined : former.setsUwsgiParams === true;
  const setsUwsgiParams = proxy === 'nginx' && isWanted && site.inheritsUwsgiParams !== true;
  const plan = planService(setup, { ...wanted, hasFormerLines, setsUwsgiParams });
  const filesOf = (isInUse: boolean): ConfigFile[] =>
    withReaders(
      site.files.filter((file) => file.isInUse === isInUse),
      tokenFile,
    );
  const record = recordFile(directory, {
    proxy,
    config: site.config,
    exemptPaths,
    hasInnerToken: wanted.innerToken !== undefined,
    keepAuthorization: wanted.keepAuthorization === true,
    hasFormerLines,
    setsUwsgiParams,
  });
  return {
    ...plan,
    site,
    proxyFiles: [...plan.proxyFiles, ...filesOf(true)],
    spareFiles: [record, ...filesOf(false), ...(proxy === 'caddy' ? await filtersOfNeighbors(io, setup) : [])],
  };
}

function assertFits({ unread, findings, edits, config }: Site, secret: string): void {
  const problems = findings.filter(({ level }) => level === 'conflict').map(describeFinding);
  if (problems.length > 0)
    throw new RollcallError('proxy_site_conflict', { problems, hint: `${offerRun(secret)} Nothing was changed.` });
  if (unread !== undefined || edits.length === 0)
    throw new RollcallError('proxy_config_unreadable', { problems: [unread ?? `${config[0]}: no site serves --url`] });
}

/** Caddy's logs are shared, and 0.3.0 wrote no shared filters for its services. */
async function filtersOfNeighbors({ configFiles }: Io, setup: AgentSetup): Promise<ConfigFile[]> {
  const files: ConfigFile[] = [];
  for (const { name, service } of tokenFilesOf(setup)) {
    const directory = proxyDirectoryOf(setup, name);
    if (service !== undefined && (await configFiles.list(directory)).includes('caddy-site.conf'))
      files.push(...hidingFiles(dirname(directory), [service]));
  }
  return files;
}
