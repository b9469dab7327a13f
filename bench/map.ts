/**
 * The map of a secret in Chromium, with 100 and 10,000 hosts that have all reported and are now between heartbeats. No
 * cache helps: the browser's is off, and each load starts after the hub has dropped its last result.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import type { MapAnswer } from '@rollcall/protocol/internal/map';
import { type Browser, chromium } from 'playwright-core';
import { askOperator, type HubAddress, readOperator } from './heartbeat/registry.ts';
import { FORGOTTEN_FILE, reportFleet, SECRET } from './map/fleet.ts';
import { atMost, type BenchResult, figure, median } from './measure.ts';
import { type Replica, startReplica } from './scale/replica.ts';
import { seedHub } from './scale/seed.ts';

const ROUNDS = 9;
const HEARTBEAT_MS = 300_000;

interface Load {
  /** From the start of the navigation until the map is painted. */
  readonly paintMs: number;
  readonly requestMs: number;
}

export async function benchMap(): Promise<BenchResult[]> {
  const browser = await chromium.launch({ executablePath: process.env['CHROMIUM'] ?? '/usr/bin/chromium' });
  const root = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  const replicas: Replica[] = [];
  const prepare = async (hosts: number) => {
    const dir = join(root, String(hosts), 'hub');
    await seedHub({ dir }, hosts);
    const replica = await startReplica({ dir, heartbeatMs: HEARTBEAT_MS, dashboard: '127.0.0.1:0' });
    replicas.push(replica);
    await reportFleet(replica.address, hosts);
    return { hosts, hub: replica.address, load: await signIn(browser, replica.address), loads: [] as Load[] };
  };
  try {
    const fleets = [await prepare(100), await prepare(10_000)];
    // The fleets alternate, so that noise affects both equally.
    for (let round = 0; round < ROUNDS; round += 1) for (const { load, loads } of fleets) loads.push(await load());
    for (const { hub, hosts } of fleets) await assertComplete(hub, hosts);
    const paintOf = ({ loads }: { loads: Load[] }): number => median(loads.map(({ paintMs }) => paintMs));
    const [smallMs = Number.NaN, largeMs = Number.NaN] = fleets.map(paintOf);
    return [
      ...fleets.flatMap(({ hosts, loads }) => [
        figure(`map.load_${hosts}`, paintOf({ loads }), 'ms until the map is painted, with empty caches'),
        figure(`map.request_${hosts}`, median(loads.map(({ requestMs }) => requestMs)), 'ms of that for its request'),
        figure(
          `map.first_load_${hosts}`,
          loads[0]?.paintMs ?? Number.NaN,
          'ms for the first map since the hub started',
        ),
      ]),
      atMost('map.load_growth', largeMs / smallMs, 'times that with a hundredth of the hosts', 2),
    ];
  } finally {
    await Promise.all([browser.close(), ...replicas.map((replica) => replica.end())]);
    rmSync(root, { recursive: true, force: true });
  }
}

/** Returns a function that loads the secret's page. Between loads the tab is blank, so that it refreshes nothing. */
async function signIn(browser: Browser, hub: HubAddress): Promise<() => Promise<Load>> {
  const { url } = (await askOperator(hub, '/v1/sign-in-links', {})) as { url: string };
  const page = await browser.newPage({ viewport: { width: 1_440, height: 900 } });
  page.setDefaultTimeout(120_000);
  const devtools = await page.context().newCDPSession(page);
  await devtools.send('Network.enable');
  await devtools.send('Network.setCacheDisabled', { cacheDisabled: true });
  await page.goto(url);
  await page.getByRole('link', { name: SECRET }).waitFor();
  await page.goto('about:blank');
  await page.addInitScript(`new MutationObserver((_changes, observer) => {
    if (document.querySelector('.map-node') === null) return;
    observer.disconnect();
    const request = performance.getEntriesByType('resource').find(({ name }) => name.endsWith('/map'));
    requestAnimationFrame(() => setTimeout(() => (window.load = { paintMs: performance.now(), requestMs: request.duration })));
  }).observe(document, { childList: true, subtree: true })`);
  return async () => {
    await sleep(2 * limits.sharedReadMs);
    await page.goto(new URL(`#/secrets/${SECRET}`, url).href);
    // Looking for the map earlier would slow the page down.
    await sleep(1_000);
    await page.getByText(FORGOTTEN_FILE).waitFor();
    const load = await page.evaluate<Load>(
      'new Promise((done) => requestAnimationFrame(() => setTimeout(() => done(window.load))))',
    );
    await page.goto('about:blank');
    return load;
  };
}

async function assertComplete(hub: HubAddress, hosts: number): Promise<void> {
  const { nodes } = (await readOperator(hub, `/v1/secrets/${SECRET}/map`)) as MapAnswer;
  const healthy = (wanted: string): number =>
    nodes.reduce((sum, { kind, state, count }) => sum + (kind === wanted && state === 'ordinary' ? count : 0), 0);
  if (healthy('service') !== hosts || healthy('file') !== hosts || healthy('caller') === 0)
    throw new Error(`The map lacks reports: ${JSON.stringify(nodes)}`);
}
