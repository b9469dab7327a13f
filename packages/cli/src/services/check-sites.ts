/** Reads what `service check` needs to judge the sites of proxied services. */
import { isRollcallError } from '@rollcall/core/errors';
import type { Io } from '../ports.ts';
import type { Context } from '../verb.ts';
import { evaluateSite, type SiteVerdict } from './evaluate-site.ts';
import { type AgentChoice, type AgentSetup, readSetup, tokenFilesOf } from './local-agent.ts';
import { proxiedServiceOf, proxyDirectoryOf } from './plan-service.ts';
import { readRecord } from './proxy-record.ts';
import { readSite } from './read-site.ts';

/** Without a name, reads every site. The result gives the verdict for a service's name. */
export async function checkSites(
  context: Context,
  choice: AgentChoice,
  name: string | undefined,
): Promise<(name: string) => SiteVerdict> {
  try {
    const verdicts = await evaluateSites(context.io, await readSetup(context, choice), name);
    return (one) => verdicts.get(one) ?? { problem: null, warnings: [] };
  } catch (error) {
    // The probes need only the agent's socket.
    if (!isRollcallError(error)) throw error;
    const text = `If a proxy checks this token, the proxy’s site configuration was not checked (${error.code}). Run this command as the agent’s user, and pass the agent’s --config.`;
    return () => ({ problem: null, warnings: [text] });
  }
}

async function evaluateSites(io: Io, setup: AgentSetup, only: string | undefined): Promise<Map<string, SiteVerdict>> {
  const verdicts = new Map<string, SiteVerdict>();
  let openPorts: number[] | undefined;
  for (const tokenFile of tokenFilesOf(setup).filter(({ name }) => name === (only ?? name))) {
    const record = await readRecord(io.configFiles, proxyDirectoryOf(setup, tokenFile.name));
    // No fitted file contains the inner token, so any value serves.
    const service =
      record && proxiedServiceOf(setup, tokenFile, { ...record, innerToken: record.hasInnerToken ? '' : undefined });
    if (record === undefined || service === undefined) continue;
    const site = await readSite(io, record, tokenFile, service);
    const outdated: string[] = [];
    for (const { path, text, isInUse } of site.files)
      if (isInUse && (await io.configFiles.read(path))?.text !== text) outdated.push(path);
    openPorts ??= await readOpenPorts(io);
    verdicts.set(tokenFile.name, evaluateSite({ ...record, ...site, outdated, openPorts }, tokenFile.secret));
  }
  return verdicts;
}

const LISTENS_ON_EVERY_ADDRESS = /^ *\d+: 0+:([0-9A-F]{4}) \S+ 0A /gm;

/** Only Linux has these tables. */
async function readOpenPorts({ configFiles }: Io): Promise<number[]> {
  const tables = await Promise.all(
    ['tcp', 'tcp6'].map((name) => configFiles.read(`/proc/net/${name}`).catch(() => undefined)),
  );
  return tables.flatMap((table) =>
    [...(table?.text ?? '').matchAll(LISTENS_ON_EVERY_ADDRESS)].map(([, port = '']) => Number.parseInt(port, 16)),
  );
}
