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
  callWithOldToken,
  changeKey,
  createDashboardFleet,
  joinWithToken,
  SECRET,
  signInLink,
} from './dashboard-fleet.ts';

const views = {
  light: { colorScheme: 'light', width: 1_200 },
  dark: { colorScheme: 'dark', width: 1_200 },
  narrow: { colorScheme: 'light', width: 390 },
} as const;

const inDocs: Readonly<Record<string, keyof typeof views>> = { fleet: 'light', rotation: 'dark', keys: 'light' };
const pages = { fleet: '', rotations: 'rotations', keys: 'keys', audit: 'audit' };

const [reviewDir] = process.argv.slice(2);
const fleet = await createDashboardFleet('30s');
await using _fleet = { [Symbol.asyncDispose]: fleet.close };
await using browser = await launchChromium();
const { page } = await openTab(browser, await signInLink(fleet, 'operator'));

async function visit(path: string): Promise<void> {
  await page.goto(new URL(`#/${path}`, page.url()).href);
  await sleep(500);
  await page.getByLabel('Loading').first().waitFor({ state: 'detached' });
}

async function capture(name: string, path?: string): Promise<void> {
  if (path !== undefined) await visit(path);
  for (const [view, { colorScheme, width }] of Object.entries(views)) {
    if (reviewDir === undefined && inDocs[name] !== view) continue;
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 560 });
    const file = reviewDir ? join(reviewDir, `${name}-${view}.png`) : join(root, `docs/images/dashboard-${name}.png`);
    await page.screenshot({ path: file, fullPage: true });
  }
}

await page.getByRole('heading', { name: 'Fleet' }).waitFor();
for (const [name, path] of Object.entries(pages)) await capture(`empty-${name}`, path);
await capture('error', 'hosts/web-9');

const [database] = await joinWithToken(fleet, ['db-1', 'web-1', 'web-2']);
await capture('healthy', '');

await fleet.ask('POST', '/v1/rotations', { secret: SECRET });
await advanceTo(fleet, 'observe');
await database?.kill('SIGTERM');
// Long enough for a few points in the charts, and for the hub to miss the stopped agent.
for (let calls = 8; calls > 0; calls -= 1) {
  for (let call = 0; call < calls; call += 1) await callWithOldToken(fleet, 'deploy-bot/4.2');
  await callWithOldToken(fleet, 'nightly-report/1.0');
  await sleep(5_000);
}
await capture('fleet', '');
await capture('rotation', `rotations/${SECRET}`);
await capture('host', 'hosts/db-1');

await changeKey(fleet, 'build-7');
await capture('keys', 'keys');

if (reviewDir !== undefined) {
  await openDialog(page, 'Approve');
  await capture('approve');
  await page.keyboard.press('Escape');

  fleet.startAgent('db-1');
  await advanceTo(fleet, 'done');
  await callWithOldToken(fleet, 'nightly-report/1.0');
  await capture('refused', `rotations/${SECRET}`);
  await capture('audit', 'audit');
  await capture('rotations', 'rotations');
  await fleet.ask('POST', '/v1/rotations', { secret: 'master' });
  await capture('master', 'rotations/master');
  await capture('problems', '');

  await fleet.hub().kill('SIGKILL');
  await page.getByText('Disconnected').waitFor();
  await capture('disconnected');

  await fleet.startHub();
  await page.getByRole('button', { name: 'Sign out' }).click();
  await page.getByRole('heading', { name: 'Sign in' }).waitFor();
  await capture('sign-in');
}
