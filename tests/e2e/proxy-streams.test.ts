/** Streams that were opened with the old token stop a rotation, until they are ended as the leak guide says. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { root } from './harness/child.ts';
import { type OpenStream, openStream } from './harness/open-stream.ts';
import { hasProxies, PATIENTLY, proxyNameOf, type Setup, useProxiedService } from './harness/proxied-service.ts';

const OLD = 'an-old-token=with-an-inner-equals-sign';
const setups = ['nginx', 'haproxy', 'caddy', 'nginx-check', 'caddy-check'] as const;
const STALE = '127.0.0.2';
const SWITCHED = '127.0.0.3';

// Skipped where one of the proxies is not installed.
describe.skipIf(!hasProxies)('streams through a proxy', () => {
  const { fleet, proxy, agent, startAgent, control, call, rotation } = useProxiedService(setups, OLD, (config) =>
    config
      .replace('worker_shutdown_timeout 10s', 'worker_shutdown_timeout 1s')
      .replace(
        'proxy_pass http://127',
        'proxy_http_version 1.1; proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection; $&',
      ),
  );
  const stale = new Map<Setup, readonly OpenStream[]>();
  const openBoth = (setup: Setup, token: string, from: string) =>
    Promise.all((['/events', '/socket'] as const).map((path) => openStream(proxy(setup).port, path, token, { from })));
  const state = async () => {
    const { rotation: row, blockers, unverified = [] } = await rotation();
    // The hub also lists the caller itself, which never switches here.
    const items = unverified
      .filter(({ code }) => code !== 'caller_not_switched')
      .map(({ who, code, place, count }) => `${who} ${code} ${place} ${count}`);
    return { phase: row.phase, blockers, items: items.sort() };
  };
  const withOpenStreams = () => setups.filter((setup) => stale.get(setup)?.some((stream) => stream.isOpen()));

  it('stop a rotation in observe, unless they are known to have the new token', { timeout: 240_000 }, async () => {
    stale.set('haproxy', await openBoth('haproxy', OLD, STALE));
    expect((await fleet().rollcall('rotation', 'start', 'api', '--auto=all')).code).toBe(0);
    await expect
      .poll(state, PATIENTLY)
      .toEqual({ phase: 'observe', blockers: [], items: [`web-1/haproxy connections_open ${STALE} 2`] });

    const current = readFileSync(join(proxy('nginx').tokenFile, 'send'), 'utf8');
    const switched = await Promise.all(setups.map((setup) => openBoth(setup, current, SWITCHED)));
    for (const setup of setups) if (!stale.has(setup)) stale.set(setup, await openBoth(setup, OLD, STALE));
    const items = setups.map((setup) => `web-1/${setup} connections_open ${STALE} 2`);
    // Caddy logs a stream only when it ends.
    items.push(`web-1/caddy connections_open ${SWITCHED} 2`);
    await expect.poll(state, PATIENTLY).toEqual({ phase: 'observe', blockers: [], items: items.sort() });
    for (const stream of switched.flat()) stream.close();
  });

  it('outlive their token and a restart of the agent, and stop the rotation in disable', {
    timeout: 240_000,
  }, async () => {
    expect((await fleet().rollcall('rotation', 'advance', 'api', '--yes')).code).toBe(0);
    // The agent's reload ends the streams of nginx with a map.
    const surviving = setups.filter((setup) => setup !== 'nginx');
    const items = surviving.toSorted().map((setup) => expect.stringContaining(`/${setup} connections_open ${STALE}`));
    await expect.poll(state, PATIENTLY).toEqual({ phase: 'disable', blockers: [], items });
    for (const setup of setups) expect((await call(setup, '/')).status).toBe(401);
    expect(withOpenStreams()).toEqual(surviving);

    await agent().kill('SIGTERM');
    startAgent();
    const problems = setups.map((setup) => ({
      passed: true,
      problem: setup === 'nginx' ? null : 'service_connections_open',
    }));
    await expect.poll(() => fleet().agentStatus('web-1'), PATIENTLY).toMatchObject({ services: problems });
    await expect.poll(state, PATIENTLY).toEqual({ phase: 'disable', blockers: [], items });
  });

  it('end with the commands of the leak guide, and then the rotation finishes', { timeout: 240_000 }, async () => {
    const guide = readFileSync(join(root, 'docs/guides/respond-to-a-leak.md'), 'utf8');
    await Promise.all(
      setups.map((setup) => {
        const actions = (['reload', 'restart'] as const).filter((one) =>
          guide.includes(`systemctl ${one} ${proxyNameOf(setup)}`),
        );
        expect(actions).toHaveLength(1);
        return control(setup, actions[0] ?? 'reload');
      }),
    );
    await expect.poll(withOpenStreams, PATIENTLY).toEqual([]);
    await expect.poll(state, PATIENTLY).toEqual({ phase: 'done', blockers: [], items: [] });
  });
});
