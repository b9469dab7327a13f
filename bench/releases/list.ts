/**
 * Compares the hub's processor time for `secret list --json` at `HEAD` and at release 0.3.0, each with its own command.
 * The hub at `HEAD` also plans a rotation of each secret, and keeps the plans until something changes.
 */
import { execFileSync } from 'node:child_process';
import { buildRelease, releases } from '../../tests/e2e/harness/previous-release.ts';
import { askOperator } from '../heartbeat/registry.ts';
import { atMost, figure, median } from '../measure.ts';
import { hostIds } from '../scale/seed.ts';
import { inWorkspace, type Workspace } from '../workspace.ts';
import { startSeededHub } from './seeded-hub.ts';

const RELEASE = '0.3.0';
const SECRETS = 1_000;
/** That release allows 16 secrets on a host. */
const HOSTS = 100;
const ROUNDS = 5;

/** In milliseconds of the hub's processor time. */
type Round = Record<'changed' | 'repeated', number>;

const released = await buildRelease(releases.find(({ name }) => name === RELEASE)?.commit ?? '');
const rounds: Record<'before' | 'now', Round>[] = [];
await inWorkspace((first) =>
  inWorkspace(async (second) => {
    const before = await prepare(first, released);
    const now = await prepare(second, await buildRelease('HEAD', second.dir));
    while (rounds.length < ROUNDS) rounds.push({ before: await before(), now: await now() });
  }),
);
const results = (['changed', 'repeated'] as const).flatMap((kind) => {
  const id = `list-release.${kind}`;
  const ratio = median(rounds.map(({ before, now }) => now[kind] / before[kind]));
  return [
    figure(`${id}.cpu_before`, median(rounds.map(({ before }) => before[kind])), `ms at ${RELEASE}`),
    figure(`${id}.cpu`, median(rounds.map(({ now }) => now[kind])), 'ms'),
    atMost(`${id}.of_before`, ratio, `of the time at ${RELEASE}`, 1.5),
  ];
});
process.stdout.write(JSON.stringify(results));

/** Each secret is on one host. A round adds a secret, and lists all of them twice. */
async function prepare(workspace: Workspace, main: string): Promise<() => Promise<Round>> {
  const hosts = hostIds(HOSTS);
  const hostsOf = (index: number): string[] => [hosts[index % HOSTS] as string];
  let count = SECRETS - ROUNDS;
  const secrets = Array.from({ length: count }, (_, index) => ({
    secret: `token-${index}`,
    hosts: hostsOf(index),
    version: 1,
    accept: [1],
  }));
  // Silent hosts go offline after three intervals, which would outdate all plans in the middle of a round.
  const hub = await startSeededHub(workspace, main, HOSTS, ['--heartbeat', '60s'], secrets);
  const list = (): number => {
    const startMs = hub.cpuMs();
    const command = [main, 'secret', 'list', '--json', '--hub', `unix:${hub.operatorSocket}`];
    const output = execFileSync(process.execPath, command, { encoding: 'utf8', maxBuffer: 2 ** 26 });
    if (!output.includes(`"token-${count}"`) || /"unplanned"|"isOutdated"/.test(output))
      throw new Error('The list lacks a secret or a current plan.');
    return hub.cpuMs() - startMs;
  };
  return async () => {
    count += 1;
    await askOperator(hub, '/v1/secrets', { name: `token-${count}`, usedBy: hostsOf(count) });
    return { changed: list(), repeated: list() };
  };
}
