/**
 * Compares the processor time that the hub at `HEAD` and that of release 0.4.0 need to switch a fleet to a new shared token.
 * Both get the same hosts, which each keep a connection and follow wake-ups. The argument is the number of hosts.
 */
import { buildRelease, releases } from '../../tests/e2e/harness/previous-release.ts';
import { askOperator } from '../heartbeat/registry.ts';
import { atMost, figure } from '../measure.ts';
import { connectHosts } from '../scale/connected-fleet.ts';
import { inWorkspace } from '../workspace.ts';
import { startSeededHub } from './seeded-hub.ts';

const RELEASE = '0.4.0';
const hosts = Number(process.argv[2] ?? 10_000);

const before = await measure(await buildRelease(releases.find(({ name }) => name === RELEASE)?.commit ?? ''));
const now = await inWorkspace(async ({ dir }) => measure(await buildRelease('HEAD', dir)));
process.stdout.write(
  JSON.stringify([
    figure('switch-release.cpu_before', before, `ms per host at ${RELEASE}`),
    figure('switch-release.cpu', now, 'ms per host'),
    atMost('switch-release.of_before', now / before, `of the time at ${RELEASE}`, 1),
  ]),
);

function measure(main: string): Promise<number> {
  return inWorkspace(async (workspace) => {
    const hub = await startSeededHub(workspace, main, hosts);
    const { untilProven } = await connectHosts(workspace, hosts, { ...hub, wakeups: true });
    await askOperator(hub, '/v1/secrets', { name: 'api', usedBy: ['all'] });
    await untilProven('api', 1);
    const startMs = hub.cpuMs();
    await askOperator(hub, '/v1/rotations', { secret: 'api', auto: 'to_disable' });
    await untilProven('api', 2);
    return (hub.cpuMs() - startMs) / hosts;
  });
}
