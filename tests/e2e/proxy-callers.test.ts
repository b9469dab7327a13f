/** Callers reach the hub through each proxy, whatever route they take and whatever happens to the log. */
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { hasProxies, PATIENTLY, useProxiedService } from './harness/proxied-service.ts';

const OLD = 'an-old-token=with-an-inner-equals-sign';
const REDIRECTS = `proxy_intercept_errors on;
error_page 401 404 = /internal;
location = /internal { internal; access_log off; return 200 redirected; }
location / { client_max_body_size 4m; client_body_buffer_size 4m;`;

// Skipped where one of the proxies is not installed.
describe.skipIf(!hasProxies)('callers of a proxy', () => {
  const { fleet, proxy, agent, startAgent, call, rotation } = useProxiedService(['nginx', 'caddy'], OLD, (config) =>
    config.replace('location / {', REDIRECTS).replace(/output file .*/, '$& {\nroll_size 1MiB\n}'),
  );
  const callers = async () => JSON.stringify(await fleet().ask('GET', '/v1/secrets/api'));
  const linesWith = (text: string) => readFileSync(proxy('nginx').log, 'utf8').split(text).length - 1;

  it.each([
    ['X-Accel-Redirect', '/download', undefined, 'redirected'],
    ['error_page', '/missing', undefined, 'redirected'],
    ['a large body', '/', 'x'.repeat(2_000_000), '2000000 bytes'],
  ])('are logged once by nginx with %s', async (name, path, body, expected) => {
    expect(await (await call('nginx', path, { 'User-Agent': name }, body)).text()).toBe(expected);
    await expect.poll(callers, PATIENTLY).toContain(name);
    expect(linesWith(name)).toBe(1);
  });

  it('are logged when nginx refuses them, despite an error page', async () => {
    expect((await call('nginx', '/', { 'X-Node-Token': 'wrong', 'User-Agent': 'refused/1' })).status).toBe(401);
    await expect.poll(() => linesWith('refused/1'), PATIENTLY).toBe(1);
  });

  it('are found in logs that Caddy rolls and compresses while the agent is stopped', { timeout: 180_000 }, async () => {
    await agent().kill('SIGTERM');
    const addresses = [1, 2, 3, 4, 5, 6].map((last) => `192.0.2.${last}`);
    for (const address of addresses) {
      const headers = { 'X-Forwarded-For': `${address}:40112`, 'X-Padding': 'x'.repeat(400_000) };
      expect((await call('caddy', '/', headers)).status).toBe(200);
    }
    const rolled = () => readdirSync(dirname(proxy('caddy').log)).filter((name) => name.startsWith('access-'));
    await expect.poll(() => rolled().map((name) => name.endsWith('.gz')), PATIENTLY).toEqual([true, true]);
    startAgent();
    for (const address of addresses) await expect.poll(callers, PATIENTLY).toContain(`"${address}"`);
  });

  it('are probed after a slow reload, and a torn line stops the rotation', { timeout: 180_000 }, async () => {
    const script = join(dirname(proxy('nginx').config), 'reload');
    writeFileSync(
      script,
      readFileSync(script, 'utf8').replace('\n', '\n[ -e "$0.slow" ] || { : > "$0.slow"; sleep 4; }\n'),
    );
    appendFileSync(proxy('nginx').log, '{"time":"1767225600.250","vers\n');
    expect((await fleet().rollcall('rotation', 'start', 'api', '--auto=all')).code).toBe(0);
    await expect.poll(rotation, PATIENTLY).toMatchObject({
      rotation: { phase: 'observe' },
      blockers: [],
      unverified: [{ who: 'web-1/nginx', code: 'log_malformed', count: 1 }],
    });
    expect(agent().stderr()).toContain('service_log_malformed');
    expect(agent().stderr()).not.toContain('service_probe_failed');
  });
});
