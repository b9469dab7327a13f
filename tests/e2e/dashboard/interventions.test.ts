/** What an operator does when something goes wrong, with the keyboard alone. The tests build on each other. */
import type { Locator, Page } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import { chromiumPath, confirm, enter, findBarriers, goTo, openDialog, press } from './browser.ts';
import { advanceTo, changeKey, joinWithToken, readRotation, SECRET } from './dashboard-fleet.ts';
import { useDashboard } from './use-dashboard.ts';

/** Opens the dialog, checks it with axe, and confirms it with the text for its field. */
async function act(page: Page, label: string, text?: string): Promise<void> {
  const dialog = await openDialog(page, label);
  expect(await findBarriers(page)).toEqual([]);
  await (text === undefined ? confirm(dialog) : enter(dialog.getByRole('textbox'), text));
  await dialog.waitFor({ state: 'detached' });
}

/** Confirms a dialog whose facts have changed since it was opened, and closes it. */
async function expectOutdated(dialog: Locator, label: string): Promise<void> {
  await press(dialog.getByRole('button', { name: label }));
  await dialog.getByText('dialog_outdated').waitFor();
  await press(dialog.getByRole('button', { name: 'Cancel' }));
  await dialog.waitFor({ state: 'detached' });
}

// Skipped where Chromium is not installed.
describe.skipIf(chromiumPath === undefined)('an operator (needs chromium on the PATH)', () => {
  const dashboard = useDashboard();

  it('sees the error if someone else has advanced the rotation meanwhile', async () => {
    const { fleet, page } = dashboard();
    await joinWithToken(fleet, ['web-1', 'web-2']);
    await fleet.ask('POST', '/v1/rotations', { secret: SECRET });
    await goTo(page, 'Rotations');
    await press(page.getByRole('link', { name: `${SECRET} 1 → 2` }));
    await page.getByRole('heading', { level: 1, name: SECRET }).waitFor();

    const dialog = await openDialog(page, 'Continue to switch');
    await fleet.ask('POST', `/v1/rotations/${SECRET}/advance`, {});
    await page.locator('[aria-current=step]', { hasText: 'Switch' }).waitFor();
    await press(dialog.getByRole('button', { name: 'Continue to switch' }));
    await dialog.getByText('rotation_moved_on').waitFor();
    expect((await readRotation(fleet)).rotation.phase).toBe('switch');
    await page.keyboard.press('Escape');
  });

  it('excludes a host that blocks the rotation', async () => {
    const { fleet, page } = dashboard();
    await page.getByText('Ready to continue').waitFor();
    const warning = page.locator('.notice', { hasText: 'Data may be incomplete' });
    expect(await warning.count()).toBe(0);
    await fleet.ask('POST', '/v1/hosts/web-2/suspend');
    await advanceTo(fleet, 'observe');
    await page.getByText('The host is suspended.').waitFor();
    await page.getByRole('button', { name: 'Disable version 1', disabled: true }).waitFor();
    await act(page, 'Exclude', 'in repair');
    await page.getByText('Ready to continue').waitFor();
    expect((await readRotation(fleet)).rotation.excluded).toEqual(['web-2']);
    expect(await warning.count()).toBe(1);
  });

  it('does not disable the old version if someone has excluded another host meanwhile', async () => {
    const { fleet, page } = dashboard();
    const dialog = await openDialog(page, 'Disable version 1');
    await fleet.ask('POST', `/v1/rotations/${SECRET}/exclude`, { exclude: ['web-1'], reason: 'in repair too' });
    await expectOutdated(dialog, 'Disable version 1');
    expect((await readRotation(fleet)).rotation.phase).toBe('observe');
  });

  it('pauses, resumes only the pause that it saw, and rolls back', async () => {
    const { fleet, page } = dashboard();
    await act(page, 'Pause', 'deploy freeze');
    await page.getByText('Paused: deploy freeze').waitFor();
    const dialog = await openDialog(page, 'Resume');
    await fleet.ask('POST', `/v1/rotations/${SECRET}/resume`);
    await fleet.ask('POST', `/v1/rotations/${SECRET}/pause`, { reason: 'outage' });
    await expectOutdated(dialog, 'Resume');
    await page.getByText('Paused: outage').waitFor();
    await act(page, 'Resume');
    await act(page, 'Roll back', 'breaks the deploy job');
    await page.getByText('Rolled back', { exact: true }).waitFor();
    expect((await readRotation(fleet)).rotation.phase).toBe('rolled_back');
  });

  it('resumes a suspended host', async () => {
    const { fleet, page } = dashboard();
    await goTo(page, 'Fleet');
    await press(page.getByRole('table', { name: 'Hosts' }).getByRole('link', { name: 'web-2' }));
    await page.getByRole('heading', { level: 1, name: 'web-2' }).waitFor();
    await act(page, 'Resume');
    expect((await fleet.host('web-2')).status).toBe('active');
  });

  it('follows the disabling of an auth method', async () => {
    const { fleet, page } = dashboard();
    expect((await fleet.rollcall('disable', 'host-token')).code).toBe(0);
    await goTo(page, 'Fleet');
    await press(page.getByRole('link', { name: 'Disabling host-token' }));
    await page.getByRole('heading', { level: 1, name: 'Disabling host-token' }).waitFor();
    await act(page, 'Roll back', 'too early');
    await page.getByText('Rolled back', { exact: true }).waitFor();
    expect(await findBarriers(page)).toEqual([]);
  });

  it('rejects a key, and evicts its host only after typing its name', async () => {
    const { fleet, page } = dashboard();
    await changeKey(fleet, 'db-1');
    await goTo(page, 'Keys');
    await press(page.getByRole('link', { name: 'db-1' }));
    await page.getByRole('heading', { level: 1, name: 'db-1' }).waitFor();
    await act(page, 'Reject');
    expect((await fleet.host('db-1')).pending).toBe(false);

    const dialog = await openDialog(page, 'Evict');
    await enter(dialog.getByRole('textbox'), 'web-1');
    await dialog.getByText('Type db-1 to confirm.').waitFor();
    expect((await fleet.host('db-1')).status).toBe('active');
    await page.keyboard.press('Escape');
    await act(page, 'Evict', 'db-1');
    expect((await fleet.host('db-1')).status).toBe('evicted');
  });

  it('is asked to sign in when the session has ended', async () => {
    const { fleet, page } = dashboard();
    await fleet.ask('POST', '/v1/sessions/end', { name: '*' });
    await page.getByText('Your session has ended.').waitFor();
    await page.reload();
    await page.getByText('Your session has ended.').waitFor();
    expect(await findBarriers(page)).toEqual([]);
  });
});
