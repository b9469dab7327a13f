/** A new user's first rotation, with the keyboard alone. The tests build on each other. */
import type { PolicyAnswer } from '@rollcall/protocol/internal/policy';
import type { Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { chromiumPath, confirm, enter, findBarriers, openDialog, press } from './browser.ts';
import { importToken, makeOverdue, OLD_TOKEN, readRotation, SECRET } from './dashboard-fleet.ts';
import { type Machine, startMachine } from './machine.ts';
import { useDashboard } from './use-dashboard.ts';

const CRON = '/etc/cron.d/nightly-report';
const JOB = 'nightly-report/1';
const PHONE = { width: 390, height: 844 };
const DESKTOP = { width: 1_280, height: 800 };
const PATIENTLY = { timeout: 180_000 };

/** Axe finds nothing in either theme, and the page needs no sideways scrolling. */
async function expectUsable(page: Page): Promise<void> {
  expect(await findBarriers(page)).toEqual([]);
  expect(await page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBeLessThanOrEqual(0);
}

/** A notice links to a host only while that host is late, so its link can vanish between Tab and Enter. */
async function follow(page: Page, name: string): Promise<void> {
  await press(page.getByRole('link', { name, exact: true }).and(page.locator('a:not(.notices a)')).first());
  await page.getByRole('heading', { level: 1, name }).waitFor();
}

/** On a stalled machine, a host can go offline while the dialog is open. The hub then refuses, and the user tries again. */
async function tryToDisable(page: Page): Promise<boolean> {
  await page.getByText('Ready to continue').waitFor();
  const dialog = await openDialog(page, 'Disable version 1');
  await press(dialog.locator('[type=submit]'));
  await dialog.filter({ hasNotText: /phase_blocked|dialog_outdated/ }).waitFor({ state: 'detached' });
  if ((await dialog.count()) === 0) return true;
  await page.keyboard.press('Escape');
  return false;
}

// Skipped where Chromium is not installed.
describe.skipIf(chromiumPath === undefined)('a new user (needs chromium on the PATH)', PATIENTLY, () => {
  const dashboard = useDashboard();
  let api: Machine;
  let worker: Machine;

  beforeAll(async () => {
    const { fleet, page } = dashboard();
    await page.setViewportSize(PHONE);
    await importToken(fleet, ['all']);
    await fleet.ask('POST', '/v1/secrets', { name: 'deploy-token' });
    [api, worker] = await Promise.all([startMachine(fleet, 'api-1', 'api'), startMachine(fleet, 'worker-1')]);
    await fleet.ask('POST', '/v1/pools', { name: 'workers', hosts: 'worker-*', addHosts: ['worker-1'] });
    fleet.write('searched/app.env', `NODE_TOKEN=${OLD_TOKEN}\n`);
    worker.write(CRON, `0 3 * * * root NODE_TOKEN=${OLD_TOKEN} nightly-report\n`);
    await makeOverdue(fleet);
  }, PATIENTLY.timeout);
  afterAll(() => api?.[Symbol.asyncDispose]());

  it('finds the overdue secret on the first page, and starts its rotation from the plan', async () => {
    const { page } = dashboard();
    const overdue = page.getByRole('table', { name: 'Secrets' }).getByRole('row').filter({ hasText: 'Overdue' });
    await overdue.waitFor();
    await expectUsable(page);
    await press(overdue.getByRole('link', { name: SECRET, exact: true }));
    await page.getByRole('region', { name: 'Map' }).getByText('api', { exact: true }).first().waitFor();
    const plan = await openDialog(page, 'Plan and start');
    expect(await plan.textContent()).toContain('api on api-1');
    await expectUsable(page);
    await confirm(plan);
  });

  it('sees the forgotten job first, without opening anything', async () => {
    const { page } = dashboard();
    await page.locator('[aria-current=step]', { hasText: 'Observe' }).waitFor(PATIENTLY);
    const rotation = page.getByRole('region', { name: 'Rotation to version 2' });
    const copies = rotation.locator('.notice', { hasText: 'There is a copy' });
    await expect
      .poll(() => copies.locator('strong').allTextContents(), { ...PATIENTLY, interval: 250 })
      .toEqual([
        expect.stringContaining(`${CRON} on worker-1`),
        expect.stringContaining('/app.env on api-1, worker-1'),
      ]);
    expect(await api.call(OLD_TOKEN, JOB)).toBe(200);
    await page.getByRole('region', { name: 'Map' }).getByText(JOB).first().waitFor();
    await page
      .getByRole('region', { name: 'Map' })
      .getByText(/^Copy, scanned .* ago$/)
      .first()
      .waitFor();
    const policy = page.getByRole('region', { name: 'Policy' });
    await policy.getByRole('button', { name: `Copy: rollcall rotation status ${SECRET}` }).waitFor();
    expect(await policy.textContent()).not.toMatch(/[`_]/);
    await rotation.getByRole('button', { name: 'Disable version 1', disabled: true }).waitFor();
    for (const size of [DESKTOP, PHONE]) {
      await page.setViewportSize(size);
      await expectUsable(page);
    }
  });

  it('fixes the job, and finishes on the same page', async () => {
    const { fleet, page } = dashboard();
    await press(page.locator('.notice', { hasText: 'app.env' }).getByRole('button', { name: 'Dismiss' }));
    await press(page.getByRole('dialog').getByLabel('Host', { exact: true }), 'ArrowDown');
    await enter(page.getByLabel('Reason'), 'nothing reads it');
    await page
      .locator('.notice')
      .getByText(/app\.env on api-1$/)
      .waitFor();

    worker.write(CRON, `0 3 * * * root rollcall run --secret ${SECRET} -- nightly-report\n`);
    fleet.write('searched/app.env', '');
    expect(await api.call(worker.tokenToSend(), JOB)).toBe(200);
    await confirm(await openDialog(page, 'Search again'));
    await fleet.waitUntil('the hub disables the old version', () => tryToDisable(page), {
      withinMs: PATIENTLY.timeout,
    });
    await page.getByRole('region', { name: 'Rotation to version 2' }).getByText('Done', { exact: true }).waitFor();
    await page.getByText('This rotation is verified').waitFor();
    expect((await readRotation(fleet)).rotation).toMatchObject({ phase: 'done', excluded: [] });
    expect([await api.call(worker.tokenToSend(), JOB), await api.call(OLD_TOKEN, 'curl/8')]).toEqual([200, 401]);
    const { stdout } = await fleet.rollcall('rotation', 'report', SECRET);
    expect(stdout.split('<h3>').find((part) => part.startsWith('Last uses of version 1'))).toContain(JOB);
  });

  it('corrects a mistake in the policy, and starts a rehearsal', async () => {
    const { fleet, page } = dashboard();
    const form = await openDialog(page, 'Change policy');
    await enter(form.getByLabel('Rotate every'), 'monthly');
    await form.getByText('The period must be a duration').waitFor();
    await expectUsable(page);
    await enter(form.getByLabel('Rotate every'), '30d');
    await form.waitFor({ state: 'detached' });
    await page.getByRole('region', { name: 'Policy' }).getByText('every 30 days').waitFor();
    const { policy } = await fleet.ask<PolicyAnswer>('GET', `/v1/secrets/${SECRET}/policy`);
    expect(policy).toMatchObject({ every: '30d', owner: 'platform' });

    await confirm(await openDialog(page, 'Rehearse'));
    await page.getByRole('region', { name: /rehearsal/i }).waitFor();
  });

  it('finds the calendar, the pools, the revocations and the services of a host', async () => {
    const { page } = dashboard();
    const table = (name: string): Locator => page.getByRole('table', { name });
    for (const [links, content] of [
      [['Calendar'], table('Calendar').getByText('every 30d')],
      [['Pools'], table('Pools').getByText('workers')],
      [['workers'], page.getByRole('region', { name: 'Members' })],
      [['Revocations'], page.getByText('No unexpired certificate is revoked')],
      [['Fleet', 'api-1'], table('Services').getByText('api', { exact: true })],
    ] as const) {
      for (const link of links) await follow(page, link);
      await content.waitFor();
      await expectUsable(page);
    }
  });

  it('sees what a secret is for, and only the actions that fit', async () => {
    const { fleet, page } = dashboard();
    const declare = (body: object) => fleet.ask('POST', '/v1/secrets/deploy-token/declaration', body);
    const button = (name: string) => page.getByRole('button', { name });
    await declare({ use: 'signs', lifetime: '14d' });
    await follow(page, 'Secrets');
    await follow(page, 'deploy-token');
    await page.getByRole('region', { name: 'Declaration' }).getByText('14d').waitFor();
    await button('Plan and start').waitFor();
    expect(await button('Rehearse').count()).toBe(0);
    await declare({ use: 'fixed' });
    await button('Plan and start').waitFor({ state: 'detached' });
  });
});
