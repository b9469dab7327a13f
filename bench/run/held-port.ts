/** `rollcall run --hold` against HAProxy in TCP mode, each on one core, in front of the same nginx. */
import { freePort } from '../free-port.ts';
import { type BenchResult, figure, median } from '../measure.ts';
import { waitFor } from '../wait-for.ts';
import { inWorkspace, type Workspace } from '../workspace.ts';
import { backendAt, isServed, type Listener, onCore, startHost, startWrapper } from './processes.ts';
import { measureHttpRates } from './rates.ts';

export function benchHeldPort(): Promise<BenchResult[]> {
  return inWorkspace(async (workspace) => {
    const token = (await startHost(workspace)).read('web', 'send');
    const backend = await freePort();
    const proxies = {
      run: await startWrapper(workspace, '--hold', backend, backendAt(workspace, backend)),
      haproxy: await startHaproxy(workspace, backend),
    };
    for (const [name, { port }] of Object.entries(proxies))
      await waitFor(`${name} serves`, () => isServed(port, token), 100);
    const rounds = await measureHttpRates(workspace, proxies, token);
    return [
      ...(['run', 'haproxy'] as const).map((name) =>
        figure(`held_port.rate_of_${name}`, median(rounds.map((rates) => rates[name])), 'requests/s on one core'),
      ),
      figure('held_port.of_haproxy', median(rounds.map(({ run, haproxy }) => run / haproxy)), 'of the rate of HAProxy'),
    ];
  });
}

async function startHaproxy({ write, start }: Workspace, backend: number): Promise<Listener> {
  const port = await freePort();
  const config = `global
  nbthread 1
  maxconn 256
listen held
  mode tcp
  bind 127.0.0.1:${port}
  timeout connect 5s
  timeout client 1m
  timeout server 1m
  server backend 127.0.0.1:${backend}
`;
  return { port, pid: start(onCore(0, ['haproxy', '-f', write('haproxy.cfg', config)])).pid ?? 0 };
}
