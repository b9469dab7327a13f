/** The tasks of the person on call, with the keyboard alone. The tests build on each other. */
import type { AuditRecord } from '@rollcall/protocol';
import { describe, expect, it } from 'vitest';
import {
  chromiumPath,
  confirm,
  download,
  enter,
  findBarriers,
  goTo,
  hasFocus,
  openDialog,
  press,
  tabTo,
} from './browser.ts';
import { callWithOldToken, changeKey, joinWithToken, readRotation, SECRET } from './dashboard-fleet.ts';
import { useDashboard } from './use-dashboard.ts';

// Skipped where Chromium is not installed.
describe.skipIf(chromiumPath === undefined)('the person on call (needs chromium on the PATH)', () => {
  const dashboard = useDashboard();

  it('signs in, and watches the first hosts arrive', async () => {
    const { fleet, page } = dashboard();
    await page.getByText('No secrets yet').waitFor();
    expect(page.url()).not.toContain('sign-in');
    expect(await findBarriers(page)).toEqual([]);

    await goTo(page, 'Fleet');
    await page.getByText('No hosts are registered').first().waitFor();
    const link = page.getByRole('link', { name: 'Audit' });
    await tabTo(link);
    await joinWithToken(fleet, ['web-1', 'web-2']);
    await page.getByText('2 of 2 hosts online').waitFor();
    await page.getByText('The fleet is healthy').waitFor();
    expect(await hasFocus(link)).toBe(true);
  });

  it('sees on the first page that a secret needs a person', async () => {
    const { fleet, page } = dashboard();
    await goTo(page, 'Secrets');
    await page.getByRole('row', { name: `${SECRET} shared token none over` }).waitFor();
    await fleet.ask('POST', `/v1/secrets/${SECRET}/policy`, { set: { owner: '<b>ops</b>' } });
    await page.getByRole('cell', { name: '<b>ops</b>' }).waitFor();
    await fleet.ask('POST', '/v1/rotations', { secret: SECRET });
    await page.getByText('is waiting for an operator to advance it').waitFor();
    expect(await findBarriers(page)).toEqual([]);
  });

  it('follows the rotation from the page of the fleet', async () => {
    const { page } = dashboard();
    await goTo(page, 'Fleet');
    await page.getByText('Ready to continue').waitFor();
    expect(await findBarriers(page)).toEqual([]);

    await press(page.getByRole('link', { name: `${SECRET} 1 → 2` }));
    await page.getByRole('heading', { level: 1, name: SECRET }).waitFor();
    await confirm(await openDialog(page, 'Continue to switch'));
    await confirm(await openDialog(page, 'Continue to observe'));
    await page.locator('[aria-current=step]', { hasText: 'Observe' }).waitFor();
  });

  it('finds who still uses the old token', async () => {
    const { fleet, page } = dashboard();
    expect(await callWithOldToken(fleet, 'nightly-report/1')).toBe(200);
    const callers = page.getByRole('table', { name: 'Callers with version 1' });
    await callers.getByRole('row', { name: 'nightly-report/1 127.0.0.1 the hub' }).waitFor();
    expect(await findBarriers(page)).toEqual([]);
  });

  it('lets a viewer see why they cannot act', async () => {
    const viewer = await dashboard().signIn('viewer');
    await goTo(viewer, 'Fleet');
    const dialog = await openDialog(viewer, 'Disable version 1');
    expect(await dialog.textContent()).toContain('You have the viewer role');
    expect(await dialog.getByRole('button', { name: 'Disable' }).count()).toBe(0);
    expect(await findBarriers(viewer)).toEqual([]);
    await viewer.close();
  });

  it('sees who will be rejected, and ends the rotation', async () => {
    const { fleet, page } = dashboard();
    const dialog = await openDialog(page, 'Disable version 1');
    expect(await dialog.textContent()).toMatch(/will be rejected:\s*nightly-report\/1 at 127\.0\.0\.1/);
    expect(await findBarriers(page)).toEqual([]);

    // Enter alone must not confirm a dangerous action.
    await page.keyboard.press('Enter');
    await dialog.waitFor({ state: 'detached' });
    expect((await readRotation(fleet)).rotation.phase).toBe('observe');
    expect(await hasFocus(page.getByRole('button', { name: 'Disable version 1…' }))).toBe(true);

    await confirm(await openDialog(page, 'Disable version 1'));
    await page.getByText('Done', { exact: true }).waitFor();
    await page
      .locator('.notice', { hasText: 'This rotation is not verified' })
      .getByText('No server was tested')
      .waitFor();
    expect(await findBarriers(page)).toEqual([]);
    expect((await readRotation(fleet)).rotation.phase).toBe('done');
  });

  it('lets a refused caller back in', async () => {
    const { fleet, page } = dashboard();
    expect(await callWithOldToken(fleet, 'nightly-report/1')).toBe(401);
    await goTo(page, 'Rotations');
    await page.getByRole('table', { name: 'Refused callers' }).waitFor();
    expect(await findBarriers(page)).toEqual([]);

    await goTo(page, 'Fleet');
    await press(page.getByRole('link', { name: 'Show callers' }));
    const dialog = await openDialog(page, 'Let them back in');
    expect(await dialog.textContent()).toContain('nightly-report/1');
    expect(await findBarriers(page)).toEqual([]);
    await confirm(dialog);
    await page.getByText('Version 1 is accepted again').waitFor();
    expect(await callWithOldToken(fleet, 'nightly-report/1')).toBe(200);

    const undo = await openDialog(page, 'Disable now');
    expect(await findBarriers(page)).toEqual([]);
    await confirm(undo);
    expect(await callWithOldToken(fleet, 'nightly-report/1')).toBe(401);
  });

  it('approves a key only with the right fingerprint', async () => {
    const { fleet, page } = dashboard();
    const fingerprint = await changeKey(fleet, 'db-1');
    await goTo(page, 'Secrets');
    await press(page.getByRole('link', { name: 'Review keys' }));
    await page.getByRole('heading', { name: 'New key for db-1' }).waitFor();
    expect(await page.content()).not.toContain(fingerprint);
    expect(await findBarriers(page)).toEqual([]);

    const dialog = await openDialog(page, 'Approve');
    await enter(dialog.getByLabel('Fingerprint on the host'), 'ab'.repeat(32));
    await dialog.getByText('does not match the new key').waitFor();
    expect(await fleet.host('db-1')).toMatchObject({ pending: true, pin: { trustSource: 'join-token' } });
    expect(await findBarriers(page)).toEqual([]);

    await enter(dialog.getByLabel('Fingerprint on the host'), fingerprint);
    await page.getByText('No pending key changes').waitFor();
    expect((await fleet.host('db-1')).pin).toEqual({
      fingerprint,
      trustSource: 'operator',
      anchor: 'operator',
      suite: 'x-wing',
    });
  });

  it('finds a host, suspends it, and reads why the hub refuses it', async () => {
    const { page } = dashboard();
    await goTo(page, 'Fleet');
    await enter(page.getByLabel('Search hosts'), 'WEB-2');
    await page.getByText('1 of 3 hosts', { exact: true }).waitFor();
    await press(page.getByRole('link', { name: 'web-2' }));
    await confirm(await openDialog(page, 'Suspend'));
    await page.getByRole('cell', { name: 'The host was suspended.' }).waitFor();
    expect(await findBarriers(page)).toEqual([]);
  });

  it('filters, follows and exports the audit log', async () => {
    const { fleet, page } = dashboard();
    await goTo(page, 'Audit');
    await page.getByRole('cell', { name: 'pin.approved' }).waitFor();
    await enter(page.getByLabel('Action'), 'host.added');
    await page.getByRole('cell', { name: 'pin.approved' }).waitFor({ state: 'detached' });

    await fleet.addHost('web-3');
    await page.getByRole('cell', { name: 'web-3' }).waitFor();
    expect(await hasFocus(page.getByLabel('Action'))).toBe(true);
    expect(await findBarriers(page)).toEqual([]);

    const lines = (await download(page.getByRole('button', { name: 'Export JSON' }))).trim().split('\n');
    const { records } = await fleet.ask<{ records: AuditRecord[] }>('GET', '/v1/audit?action=host.added');
    expect(records).toHaveLength(4);
    // Only the operator API repeats `authMethod` under its first name.
    const expected = records.map((record) => ({ ...record, actor: { ...record.actor, rung: undefined } }));
    expect(lines.map((line) => JSON.parse(line))).toEqual(expected);
  });

  it('reaches the last of many hosts, although the page holds few of them', async () => {
    const { fleet, page } = dashboard();
    const hosts = Array.from({ length: 400 }, (_, at) => ({ host: `worker-${1_000 + at}`, existing: true }));
    await fleet.ask('POST', '/v1/host-imports', { hosts, dryRun: false });
    await goTo(page, 'Fleet');
    await page.getByText('404 hosts', { exact: true }).waitFor();
    await press(page.getByRole('region', { name: 'List of hosts' }), 'End');
    await page.getByRole('link', { name: 'worker-1399' }).waitFor();
    expect(await page.getByRole('row').count()).toBeLessThan(40);
  });

  it('sees that the connection is lost, and that it is back', async () => {
    const { fleet, page } = dashboard();
    await fleet.hub().kill('SIGKILL');
    await page.getByText('The connection to the hub is lost').waitFor();
    await page.getByText('Health is unknown').waitFor();
    expect(await findBarriers(page)).toEqual([]);
    await fleet.startHub();
    await page.getByText('Health is unknown').waitFor({ state: 'detached' });
    expect(await page.getByText('The connection to the hub is lost').count()).toBe(0);
  });

  it('signs out', async () => {
    const { page } = dashboard();
    await press(page.getByRole('button', { name: 'Sign out' }));
    await page.getByRole('heading', { name: 'Sign in' }).waitFor();
    await page.reload();
    await page.getByRole('heading', { name: 'Sign in' }).waitFor();
    expect(await findBarriers(page)).toEqual([]);
  });
});
