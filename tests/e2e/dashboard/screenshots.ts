/**
 * `npm run screenshots` takes the pictures in docs/images from a real hub and agents. `npm run screenshots -- DIR` writes
 * all pages and states to DIR instead, in both themes and in a narrow window, for reviewing a change of the design.
 */
import { join } from 'node:path';
import { root } from '../harness/child.ts';
import { sleep } from '../harness/wait-until.ts';
import { launchChromium, openDialog, openTab } from './browser.ts';
import {
  advanceTo,
  changeKey,
  createDashboardFleet,
  importToken,
  OLD_TOKEN,
  SECRET,
  signInLink,
} from './dashboard-fleet.ts';
import { startMachine } from './machine.ts';

const views = {
  light: { colorScheme: 'light', width: 1_280 },
  dark: { colorScheme: 'dark', width: 1_280 },
  narrow: { colorScheme: 'light', width: 390 },
} as const;

const inDocs: Readonly<Record<string, keyof typeof views>> = { secrets: 'light', map: 'light', blocked: 'dark' };
const pages = ['hosts', 'rotations', 'calendar', 'pools', 'keys', 'revocations', 'audit'];
const CRON = '/etc/cron.d/nightly-report';

const [reviewDir] = process.argv.slice(2);
const fleet = await createDashboardFleet('30s');
await using _fleet = { [Symbol.asyncDispose]: fleet.close };
await using browser = await launchChromium();
const { page } = await openTab(browser, await signInLink(fleet, 'operator'));

// Each machine's root is a temporary directory. The pictures show paths as that machine would report them.
await page.route(/\/v1\/(?!changes|sign)/, async (route) => {
  const response = await route.fetch().catch(() => undefined);
  if (response === undefined) return route.abort();
  const body = (await response.text()).replaceAll(new RegExp(`${fleet.dir}/machines/[^/]+`, 'g'), '');
  return route.fulfill({ response, body });
});

async function visit(path: string): Promise<void> {
  await page.goto(new URL(`#/${path}`, page.url()).href);
  await sleep(500);
  await page.getByLabel('Loading').first().waitFor({ state: 'detached' });
}

async function capture(name: string, path?: string): Promise<void> {
  if (reviewDir === undefined && inDocs[name] === undefined) return;
  if (path !== undefined) await visit(path);
  for (const [view, { colorScheme, width }] of Object.entries(views)) {
    if (reviewDir === undefined && inDocs[name] !== view) continue;
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: name === 'secrets' ? 400 : 800 });
    const file = reviewDir ? join(reviewDir, `${name}-${view}.png`) : join(root, `docs/images/dashboard-${name}.png`);
    await sleep(300);
    if (name === 'map') await page.getByRole('region', { name: 'Map', exact: true }).screenshot({ path: file });
    else await page.screenshot({ path: file, fullPage: true });
  }
}

async function captureDialog(name: string, label: string): Promise<void> {
  await openDialog(page, label);
  await capture(name);
  await page.keyboard.press('Escape');
}

await page.getByRole('heading', { level: 1, name: 'Secrets' }).waitFor();
for (const path of pages) await capture(`empty-${path}`, path);
await capture('error', 'hosts/web-9');

if (reviewDir !== undefined) {
  await changeKey(fleet, 'build-7');
  await capture('key-change', 'keys');
  await captureDialog('approve', 'Approve');
  await fleet.ask('POST', '/v1/hosts/build-7/evict', {});
}

await importToken(fleet, ['all']);
await using control = await startMachine(fleet, 'control-1', 'control-api');
await using web1 = await startMachine(fleet, 'web-1', 'node-api');
await using web2 = await startMachine(fleet, 'web-2', 'node-api');
await using batch = await startMachine(fleet, 'batch-1');
await fleet.ask('POST', '/v1/pools', { name: 'web', hosts: 'web-*', addHosts: ['web-1', 'web-2'] });
await fleet.ask('POST', `/v1/secrets/${SECRET}/policy`, { set: { owner: 'platform', every: '30d' } });
await fleet.ask('POST', '/v1/secrets', { name: 'metrics-token', usedBy: ['pool:web'] });
await fleet.ask('POST', '/v1/secrets/metrics-token/policy', { set: { owner: 'observability', every: '90d' } });
batch.write(CRON, `0 3 * * * root NODE_TOKEN=${OLD_TOKEN} nightly-report\n`);

const runJob = (token: string): Promise<number> => control.call(token, 'nightly-report/1.0', '127.0.0.31');

async function sendTraffic(rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    for (const [at, web] of [web1, web2].entries()) {
      await control.call(web.tokenToSend(), 'node-daemon/2.4', `127.0.0.2${at + 1}`);
      await web.call(control.tokenToSend(), 'scheduler/3.1', '127.0.0.11');
    }
    await runJob(OLD_TOKEN);
    await sleep(5_000);
  }
}

await sendTraffic(1);
if (reviewDir !== undefined) {
  await capture('secret', `secrets/${SECRET}`);
  await captureDialog('plan', 'Plan and start');
  await captureDialog('rehearse', 'Rehearse');
  await captureDialog('policy', 'Change policy');
}

await fleet.ask('POST', '/v1/rotations', { secret: SECRET });
await advanceTo(fleet, 'observe');
// Long enough for a few points in the charts.
await sendTraffic(8);
await capture('blocked', `secrets/${SECRET}`);
await capture('map');
await capture('secrets', '');

if (reviewDir !== undefined) {
  await batch.agent.kill('SIGTERM');
  await capture('host', 'hosts/web-1');
  await capture('rotation', `rotations/${SECRET}`);
  fleet.startAgent('batch-1', '--config', join(fleet.dir, 'batch-1.yaml'));
  await runJob(batch.tokenToSend());
  await fleet.ask('POST', `/v1/secrets/${SECRET}/scan`);
  await advanceTo(fleet, 'done');
  await runJob(OLD_TOKEN);
  await capture('done', `secrets/${SECRET}`);
  await capture('refused', `rotations/${SECRET}`);
  await fleet.ask('POST', '/v1/rehearsals', { secret: SECRET, observeMs: 1_000 });
  await visit(`secrets/${SECRET}`);
  await page.getByText('Last rehearsal').waitFor({ timeout: 120_000 });
  await capture('rehearsed');

  for (const path of pages) await capture(path, path);
  await fleet.ask('POST', '/v1/rotations', { secret: 'master' });
  await capture('master', 'rotations/master');
  await capture('problems', 'hosts');

  await fleet.hub().kill('SIGKILL');
  await page.getByText('Disconnected').waitFor();
  await capture('disconnected');

  await fleet.startHub();
  await page.getByRole('button', { name: 'Sign out' }).click();
  await page.getByRole('heading', { name: 'Sign in' }).waitFor();
  await capture('sign-in');
}
