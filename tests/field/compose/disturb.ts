/** The team deploys and reboots in each phase of a rotation. The programs say themselves which values they have. */
import { bearer, Refused, send } from '../harness/calls.ts';
import type { Host } from '../harness/hosts.ts';
import { listRotations, untilAdvanced } from '../harness/rotations.ts';
import type { Site } from '../harness/site.ts';
import { compose, PROJECT } from './deploy.ts';
import { readToken } from './visitors.ts';

/** A line of `announce.py`, with digests. */
interface Start {
  readonly program: string;
  readonly used: readonly string[];
  readonly fallbacks: readonly string[];
}

type Disturbance = readonly [what: string, act: (host: Host) => Promise<unknown>];

const PHASES = ['accept', 'switch', 'observe', 'disable', 'done'] as const;
const DISTURBANCES: readonly Disturbance[] = [
  ['up -d', (host) => compose(host, 'up -d')],
  ['down and up -d', (host) => compose(host, 'down').then(() => compose(host, 'up -d'))],
  ['a reboot', (host) => host.reboot()],
];

/** Takes the secrets through one rotation side by side. The first disturbance of a phase meets the agent at work. */
export async function disturbEachPhase(site: Site, secrets: readonly string[]): Promise<void> {
  const old = new Set(site.hosts.flatMap(readRunning).flatMap(({ used }) => used));
  const token = readToken(site);
  const earlier = site.hosts.flatMap(readStarts).flatMap(({ used }) => used.filter((one) => !old.has(one)));
  const failed = [] as string[];
  const wrong = [] as string[];
  for (const secret of secrets) await site.control.run(`rollcall rotation start ${secret}`);
  for (const [at, phase] of PHASES.entries()) {
    const before = PHASES[at - 1];
    if (before) await Promise.all(secrets.map((secret) => untilAdvanced(site, secret, before)));
    // A key stays among the fallbacks until the restarts of the disable phase.
    const isDisabled = (one: string, since: number): boolean => earlier.includes(one) || (at >= since && old.has(one));
    const hasDisabled = ({ used, fallbacks }: Start): boolean =>
      used.some((one) => isDisabled(one, PHASES.indexOf('disable'))) ||
      fallbacks.some((one) => isDisabled(one, PHASES.indexOf('done')));
    for (const [what, act] of [...DISTURBANCES.slice(at % 3), ...DISTURBANCES.slice(0, at % 3)]) {
      const phases = await Promise.all(secrets.map(async (secret) => (await listRotations(site, secret))[0]?.phase));
      site.say(`${what}, in ${phases.join(', ')}`);
      const disturb = async (host: Host): Promise<void> => {
        const place = `${what} on ${host.name} in ${phase}`;
        const known = readStarts(host).length;
        await act(host).catch((error: unknown) => {
          failed.push(place);
          site.say(String(error));
        });
        await untilServing(site, host);
        const starts = [...readStarts(host).slice(known), ...readRunning(host)];
        if (starts.some(hasDisabled) || (phase === 'done' && (await accepts(host, token)))) wrong.push(place);
      };
      await Promise.all(site.hosts.map(disturb));
    }
  }
  const all = PHASES.length * DISTURBANCES.length * site.hosts.length;
  const rows = { 'Deployments and reboots that failed': failed, 'Those that brought back a disabled value': wrong };
  for (const [measure, places] of Object.entries(rows)) {
    const result = [`${places.length} of ${all}`, ...places].join(', ');
    site.report({ measure, result, bound: '0', isMet: places.length === 0 });
  }
}

export function readStarts(host: Host): Start[] {
  return host
    .read(`${PROJECT}/notes/starts`)
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Start);
}

/** The last start of each program. */
export function readRunning(host: Host): Start[] {
  return [...new Map(readStarts(host).map((start) => [start.program, start])).values()];
}

/** Rejects unless the published port accepts or refuses the token. */
export function accepts({ address }: Host, secret: string): Promise<boolean> {
  const caller = { name: 'newsletter', target: `${address}:8000`, secret, hangsUp: true };
  return send(caller, '/api/pages/', { headers: bearer(secret), expects: /total_count/ }).then(
    () => true,
    (error: unknown) => (error instanceof Refused ? false : Promise.reject(error as Error)),
  );
}

/** A worker names itself in its log once it has loaded its settings. */
async function untilServing(site: Site, host: Host): Promise<void> {
  await site.until(`web answers on ${host.name}`, () => accepts(host, readToken(site)).catch(() => false), 300_000);
  await site.eventually(
    host,
    `docker logs --since $(docker inspect -f '{{.State.StartedAt}}' cms-worker-1) cms-worker-1 2>&1 | grep 'Starting worker'`,
  );
}
