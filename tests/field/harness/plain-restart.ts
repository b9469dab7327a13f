/** The control for a rotation: what callers lose when an operator restarts the program without Rollcall, and changes no secret. */
import { setTimeout as sleep } from 'node:timers/promises';
import { STAY_UP_MS } from '@rollcall/core/internal/units';
import type { Host } from './hosts.ts';
import type { Requests, Row, Site } from './site.ts';
import type { Answer } from './traffic.ts';

/** Before the first restart and after each one, so that it meets busy connections, and a late failure counts too. */
const MARGIN_MS = 2_000;

export interface PlainRestart {
  /** Resolves once the program answers again. */
  readonly restart: (host: Host) => Promise<unknown>;
  /** Sends traffic during `work`. It returns the answers, or reports its requests to the site that it gets. */
  readonly under: (work: () => Promise<void>, site: Site) => Promise<readonly Answer[]> | Promise<void>;
  readonly hosts?: readonly Host[];
  /** With its defaults, nginx avoids a server that has refused a connection. The restarts then wait until that has ended. */
  readonly isBehindNginx?: boolean;
}

/** Restarts one host after another. The result has no bound. */
export async function measurePlainRestart(
  site: Site,
  { restart, under, hosts = site.hosts, isBehindNginx = false }: PlainRestart,
): Promise<void> {
  const counts: Requests[] = [];
  const report = (...rows: readonly Row[]): void => void counts.push(...rows.flatMap((row) => row.requests ?? []));
  const work = async (): Promise<void> => {
    await sleep(MARGIN_MS);
    for (const host of hosts) await restart(host).then(() => sleep(isBehindNginx ? STAY_UP_MS : MARGIN_MS));
  };
  const answers = await under(work, { ...site, report });
  if (answers) counts.push({ failed: answers.filter(({ failure }) => failure).length, sent: answers.length });
  const sum = (key: keyof Requests): number => counts.reduce((total, count) => total + count[key], 0);
  const failed = sum('failed');
  const sent = sum('sent');
  site.report({
    measure: 'Failed requests in a plain restart, without Rollcall',
    result: `${failed} of ${sent}`,
    plainRestart: { failed, sent },
  });
}

/** `check` is a script that succeeds once the unit answers. */
export function restartingUnit({ eventually }: Site, unit: string, check: string): PlainRestart['restart'] {
  return (host) => host.run(`systemctl restart ${unit}`).then(() => eventually(host, check));
}
