/**
 * Benchmarks the dashboard's host list in Chromium, on hubs with 10,000 and 100,000 simulated hosts that send a total
 * of 1,000 heartbeats a second. Set ROLLCALL_SCREENSHOTS to a directory to also save screenshots of the dashboard's
 * pages for the larger fleet.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import { type Browser, chromium, type Page } from 'playwright-core';
import { askOperator, type HubAddress, readOperator } from './heartbeat/registry.ts';
import { atMost, type BenchResult, figure, median, p99 } from './measure.ts';
import { createFleet, type Fleet } from './scale/fleet.ts';
import { startReplica } from './scale/replica.ts';
import { hostIds, seedHub } from './scale/seed.ts';

const HOSTS = 100_000;
/** The share of hosts that send heartbeats. The others are offline. */
const ONLINE_SHARE = 0.99;
const HEARTBEAT_MS = 100_000;
const ROUND_MS = 20;
const ROW = 'a[href^="#/hosts/"]';

/** The time until the first hosts are painted, the longest frame while scrolling, and the time of a search, in ms. */
type Times = Readonly<Record<'firstRows' | 'longestFrame' | 'search', number>>;

/**
 * Runs the benchmark. Returns the page's timings for the larger fleet, their growth relative to the smaller fleet, and
 * the latency of heartbeats with and without the browser.
 */
export async function benchDashboard(): Promise<BenchResult[]> {
  const browser = await chromium.launch({ executablePath: process.env['CHROMIUM'] ?? '/usr/bin/chromium' });
  try {
    const small = await measureFleet(browser, HOSTS / 10);
    const large = await measureFleet(browser, HOSTS);
    const unit = 'times that with a tenth of the hosts';
    return [
      figure('dashboard.first_rows', large.firstRows, 'ms from opening the link, with empty caches'),
      figure('dashboard.longest_frame', large.longestFrame, 'ms while scrolling'),
      figure('dashboard.search', large.search, 'ms'),
      // The limits differ because the page draws only the visible rows, whereas a search reads every host. So does the
      // survey of the fleet that the hub builds for the first visitor.
      atMost('dashboard.first_rows_growth', large.firstRows / small.firstRows, unit, 4),
      atMost('dashboard.longest_frame_growth', large.longestFrame / small.longestFrame, unit, 2.5),
      atMost('dashboard.search_growth', large.search / small.search, unit, 12),
      figure('dashboard.heartbeats_alone', large.aloneMs, 'ms, p99'),
      figure('dashboard.heartbeats_beside', large.besideMs, 'ms, p99, with the browser on the same machine'),
    ];
  } finally {
    await browser.close();
  }
}

async function measureFleet(browser: Browser, hosts: number): Promise<Times & { aloneMs: number; besideMs: number }> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  const location = { dir: join(dir, 'hub') };
  await seedHub(location, hosts);
  const replica = await startReplica({ ...location, heartbeatMs: HEARTBEAT_MS, dashboard: '127.0.0.1:0' });
  const online = Math.round(hosts * ONLINE_SHARE);
  const fleet = createFleet(online, [replica]);
  try {
    await fleet.send(online);
    const [, aloneMs] = await whileSendingHeartbeats(fleet, () => sleep(5_000));
    const [times, besideMs] = await whileSendingHeartbeats(fleet, () =>
      measureHostList(browser, replica.address, hosts),
    );
    const screenshotDir = process.env['ROLLCALL_SCREENSHOTS'];
    if (screenshotDir !== undefined && hosts === HOSTS)
      await whileSendingHeartbeats(fleet, () => takeScreenshots(browser, replica.address, screenshotDir));
    return { ...times, aloneMs, besideMs };
  } finally {
    fleet.disconnect();
    await replica.end();
    rmSync(dir, { recursive: true, force: true });
  }
}

/**
 * Runs `act` while sending a round of heartbeats every `ROUND_MS`. Returns the result of `act`, and the 99th percentile
 * of the duration of a round.
 */
async function whileSendingHeartbeats<T>(fleet: Fleet, act: () => Promise<T>): Promise<[T, number]> {
  const roundsMs: number[] = [];
  let isActing = true;
  const send = async () => {
    while (isActing) {
      const round = timed(() => fleet.send((HOSTS * ROUND_MS) / HEARTBEAT_MS));
      roundsMs.push((await Promise.all([round, sleep(ROUND_MS)]))[0]);
    }
  };
  const [result] = await Promise.all([act().finally(() => (isActing = false)), send()]);
  return [result, p99(roundsMs)];
}

async function measureHostList(browser: Browser, hub: HubAddress, hosts: number): Promise<Times> {
  const paintsMs: number[] = [];
  for (let round = 0; round < 3; round += 1) {
    // Let the hub's cached survey of the fleet expire, so that each round measures what a first visitor waits for.
    if (round > 0) await sleep(limits.fleetSurveyKeptMs);
    const page = await signIn(browser, hub);
    paintsMs.push(await page.evaluate<number>('window.firstRowMs'));
    await page.close();
  }
  const page = await signIn(browser, hub);
  await page.locator(ROW).first().scrollIntoViewIfNeeded();
  await sleep(2_000);
  const framesMs = await page.evaluate<number[]>(SCROLL);
  await page.getByRole('link', { name: hostIds(hosts).at(-1) ?? '' }).waitFor();
  const searchesMs: number[] = [];
  for (let round = 0; round < 50; round += 1) {
    searchesMs.push(await timed(() => readOperator(hub, `/v1/fleet?search=${round}&liveness=fresh&offset=500`)));
  }
  await page.close();
  return { firstRows: median(paintsMs), longestFrame: Math.max(...framesMs), search: median(searchesMs) };
}

/** Opens a new page, signs in, and returns the page once it shows its first host. */
async function signIn(browser: Browser, hub: HubAddress): Promise<Page> {
  const { url } = (await askOperator(hub, '/v1/sign-in-links', {})) as { url: string };
  const page = await browser.newPage({ viewport: { width: 1_440, height: 900 } });
  page.setDefaultTimeout(120_000);
  await page.addInitScript(`window.firstRowMs = (async () => {
    while (document.querySelector('${ROW}') === null) await new Promise(requestAnimationFrame);
    await new Promise(requestAnimationFrame);
    return performance.now();
  })()`);
  // Signing in normally leads to the page of secrets. Go to the hosts instead, so that the time does not include
  // computing the secrets' rotation plans.
  await page.addInitScript(`history.replaceState = history.replaceState.bind(history, null, '', '#/hosts')`);
  await page.goto(url);
  await page.locator(ROW).first().waitFor();
  return page;
}

/**
 * A script that runs in the page and returns the duration of each frame. It scrolls for 300 frames at the speed of a
 * fast mouse wheel, and then for 300 frames as if the scrollbar were dragged to the end.
 */
const SCROLL = `(async () => {
  const list = document.querySelector('.host-scroller');
  const framesMs = [];
  let lastMs = await new Promise(requestAnimationFrame);
  for (let frame = 1; frame <= 600; frame += 1) {
    list.scrollTop = frame <= 300 ? frame * 120 : (list.scrollHeight * (frame - 300)) / 300;
    const nowMs = await new Promise(requestAnimationFrame);
    framesMs.push(nowMs - lastMs);
    lastMs = nowMs;
  }
  return framesMs;
})()`;

async function takeScreenshots(browser: Browser, hub: HubAddress, dir: string): Promise<void> {
  await askOperator(hub, '/v1/rotations', { secret: 'master' });
  const page = await signIn(browser, hub);
  for (const path of ['hosts/worker-eu1-099999', 'keys', 'audit', 'rotations', 'hosts', 'rotations/master']) {
    await page.evaluate(`location.hash = '/${path}'`);
    await sleep(5_000);
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme });
      const name = `${path.replace('/', '-')}-${colorScheme}.png`;
      await page.screenshot({ path: join(dir, name), fullPage: true, animations: 'disabled' });
    }
  }
}

async function timed(act: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await act();
  return performance.now() - startedAt;
}
