/** Hosts, callers and links control text that the dashboard shows. The tests build on each other. */
import type { Page } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { joinRawHost } from '../harness/raw-host.ts';
import { chromiumPath, download, enter, findBarriers, goTo, openDialog, press } from './browser.ts';
import { advanceTo, callWithOldToken, joinWithToken, leaveCopy, SECRET } from './dashboard-fleet.ts';
import { useDashboard } from './use-dashboard.ts';

const MARKUP = '<img src=x onerror=alert(1)>';
/** Looks like one of our hints, which have their commands in backticks. */
const HINT = '`rollcall host evict web-1`';
const RIGHT_TO_LEFT = '\u202e';
const USER_AGENT = `${MARKUP} ${HINT}`;
const FILE_NAME = `${MARKUP}${HINT}$(reboot)${RIGHT_TO_LEFT}txt.env`;
const REASON = `;=cmd|calc!A1 ${MARKUP}${RIGHT_TO_LEFT}`;

async function expectHarmless(page: Page): Promise<void> {
  expect(await page.locator('img[src=x]').count()).toBe(0);
  expect(await page.locator('body').textContent()).not.toContain(RIGHT_TO_LEFT);
  expect((await page.locator('code').allTextContents()).join()).not.toMatch(/evict|reboot|img/);
}

// Skipped where Chromium is not installed.
describe.skipIf(chromiumPath === undefined)('hostile text (needs chromium on the PATH)', () => {
  const dashboard = useDashboard();

  it('cannot be the name of a host, and stays text in a link', async () => {
    const { fleet, page } = dashboard();
    expect((await fleet.askRaw('POST', '/v1/hosts', { host: MARKUP })).status).toBe(400);
    await joinWithToken(fleet, ['web-1']);

    await page.goto(new URL(`#/?state=constructor&search=${encodeURIComponent(MARKUP)}`, page.url()).href);
    await page.getByText('No host matches').waitFor();
    await expectHarmless(page);

    await page.goto(new URL(`#/hosts/a;reboot${MARKUP}`, page.url()).href);
    await page.getByRole('heading', { name: 'Page not found' }).waitFor();
    await page.goto(new URL('#/hosts/web-9', page.url()).href);
    await page.getByRole('alert').getByText('host_unknown').waitFor();
    expect(await findBarriers(page)).toEqual([]);
  });

  it('stays text in a user agent and in a path, and out of the commands', async () => {
    const { fleet, page } = dashboard();
    leaveCopy(fleet, FILE_NAME);
    await fleet.ask('POST', '/v1/rotations', { secret: SECRET });
    await advanceTo(fleet, 'observe');
    expect(await callWithOldToken(fleet, USER_AGENT)).toBe(200);

    await page.goto(new URL(`#/rotations/${SECRET}`, page.url()).href);
    await page.getByRole('cell', { name: USER_AGENT }).first().waitFor();
    await page.getByText(FILE_NAME.replace(RIGHT_TO_LEFT, '<202e>')).waitFor();
    await expectHarmless(page);
    expect(await findBarriers(page)).toEqual([]);

    const commands = page.getByRole('button', { name: 'Copy: ' });
    for (const text of [USER_AGENT, MARKUP])
      expect(await commands.and(page.getByRole('button', { name: text })).count()).toBe(0);
    await press(page.getByRole('button', { name: 'Copy: rollcall secret scan' }).first());
    await page.getByRole('button', { name: 'Copied' }).waitFor();
    expect(await page.evaluate('navigator.clipboard.readText()')).toBe(`rollcall secret scan ${SECRET}`);
  });

  it('stays text in the map of a secret, and in its table', async () => {
    const { page } = dashboard();
    const map = page.getByRole('region', { name: 'Map' });
    await page.goto(new URL(`#/secrets/${SECRET}`, page.url()).href);
    for (const [role, other] of [
      ['listitem', 'table'],
      ['row', 'map'],
    ] as const) {
      for (const hasText of [USER_AGENT, FILE_NAME.replace(RIGHT_TO_LEFT, '<202e>')])
        await map.getByRole(role).filter({ hasText }).first().waitFor();
      await expectHarmless(page);
      // Tooltips are not part of the page's text.
      expect(await map.innerHTML()).not.toContain(RIGHT_TO_LEFT);
      if (role === 'row') expect(await findBarriers(page)).toEqual([]);
      await press(map.getByRole('button', { name: `Show as ${other}` }));
    }
    await page.goBack();
    await map.waitFor({ state: 'detached' });
  });

  it('stays text in a dialog, and reaches the hub unchanged', async () => {
    const { page } = dashboard();
    const dialog = await openDialog(page, 'Dismiss');
    expect(await dialog.textContent()).toContain(MARKUP);
    await expectHarmless(page);
    await enter(dialog.getByLabel('Reason'), REASON);
    await page.getByText('There is a copy').waitFor({ state: 'detached' });
  });

  it('stays text in the audit log, and is no formula in its export', async () => {
    const { page } = dashboard();
    await goTo(page, 'Audit');
    await page.getByText(REASON.replace(RIGHT_TO_LEFT, '<202e>')).waitFor();
    await expectHarmless(page);
    const csv = await download(page.getByRole('button', { name: 'Export CSV' }));
    expect(csv).toContain(";'=cmd|calc");
    expect(csv).not.toMatch(/(?:^|[,;])"?[=+@-]|\u202e/m);
  });

  it('stays out of the commands in the hint for a token file', async () => {
    const { fleet, page } = dashboard();
    const host = await joinRawHost(fleet, 'web-2');
    const file = { name: 'reboot', secret: 'evict', version: null, revision: null, digest: null };
    await host.heartbeat({ body: { tokenFiles: [{ ...file, state: 'unwritten', problem: 'token_file_dropped' }] } });

    await goTo(page, 'Fleet');
    await page.getByText('Token file problem:').waitFor();
    await page.goto(new URL('#/hosts/web-2', page.url()).href);
    await page.getByText('The token is no longer assigned to this host').waitFor();
    await page.getByText('Token file reboot').waitFor();
    await page.getByText('rollcall secret assign NAME web-2').waitFor();
    await expectHarmless(page);
  });
});
