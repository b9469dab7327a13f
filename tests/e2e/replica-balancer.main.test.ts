/** An agent reaches two replicas through HAProxy, which keeps its connection open for as long as the agent does. */
import { spawn } from 'node:child_process';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { freePort } from './harness/fleet.ts';
import { type Postgres, startPostgres } from './harness/postgres.ts';
import { createReplicas } from './harness/replicas.ts';
import { findTool } from './harness/tool.ts';
import { waitUntil } from './harness/wait-until.ts';

const haproxy = findTool('haproxy');
const postgres = (await startPostgres()) as Postgres;
afterAll(() => void postgres?.process.stdin?.end());

// Skipped where PostgreSQL or HAProxy is not installed.
it.skipIf(postgres === undefined || haproxy === undefined)(
  'moves an agent away from a replica that has lost its database',
  { timeout: 300_000 },
  async () => {
    const hubFlags = ['--heartbeat', '500ms'];
    const { a, b, close } = await createReplicas(postgres, { a: { hubFlags }, b: { hubFlags } });
    onTestFinished(close);
    const port = await freePort();
    // A backup server gets connections only after the health check of the other has failed.
    const config = `listen hub
  mode tcp
  timeout connect 5s
  timeout client 10m
  timeout server 10m
  bind 127.0.0.1:${port}
  option httpchk GET /healthz/database
  server a 127.0.0.1:${a.port} check check-ssl verify none
  server b 127.0.0.1:${b.port} check check-ssl verify none backup
`;
    const balancer = spawn(haproxy as string, ['-db', '-f', a.write('haproxy.cfg', config)], { stdio: 'ignore' });
    onTestFinished(() => void balancer.kill());
    const joinToken = a.write('web-1.token', await a.addHost('web-1'));
    a.startAgent('web-1', '--hub', `https://127.0.0.1:${port}`, '--join', joinToken);
    const counts = async () => (await a.agentStatus('web-1')).heartbeats;
    const until: typeof waitUntil = (what, probe) =>
      waitUntil(what, probe, { withinMs: 120_000, everyMs: 500, story: a.story });
    await until('the first replica accepts the agent', async () => (await counts())['ok']);

    a.link.close();
    await until('the first replica responds with 503', async () => (await counts())['unavailable']);
    const before = (await counts())['ok'] ?? 0;
    await until('the second replica accepts the agent', async () => ((await counts())['ok'] ?? 0) > before);
    expect(await b.host('web-1')).toMatchObject({ fresh: true, flags: [] });
  },
);
