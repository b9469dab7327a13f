import { describe, expect, it } from 'vitest';
import { chromiumPath, findBarriers, goTo, openDialog, press } from './browser.ts';
import { advanceTo, joinWithToken, SECRET } from './dashboard-fleet.ts';
import { useDashboard } from './use-dashboard.ts';

// Skipped where Chromium is not installed.
describe.skipIf(chromiumPath === undefined)('a caller without an agent (needs chromium on the PATH)', () => {
  const dashboard = useDashboard();

  it('is shown as unverified once a phase depends on it, also in the dialog that would cut it off', async () => {
    const { fleet, page } = dashboard();
    await joinWithToken(fleet, ['web-1']);
    await fleet.rollcall('secret', 'assign', SECRET, 'caller:ci');
    await fleet.ask('POST', '/v1/rotations', { secret: SECRET });
    await goTo(page, 'Rotations');
    await press(page.getByRole('link', { name: `${SECRET} 1 → 2` }));
    const ready = page.getByText('Ready to continue');
    const card = page.getByRole('region', { name: 'Unverified' });
    await ready.waitFor();
    expect(await card.count()).toBe(0);

    await advanceTo(fleet, 'observe');
    await card.getByText('This caller has no agent').waitFor();
    const dialog = await openDialog(page, 'Disable version 1');
    expect(await dialog.textContent()).toMatch(/Unverified: .*ci/);
    expect(await ready.count()).toBe(0);
    expect(await findBarriers(page)).toEqual([]);
  });

  it('shows the problem of an issuer', async () => {
    const { fleet, page } = dashboard();
    await fleet.ask('POST', '/v1/secrets/mail/issuer', { host: 'web-1', value: 'k'.repeat(30), usedBy: ['web-1'] });
    await page.keyboard.press('Escape');
    await press(page.getByRole('link', { name: 'Rotations' }).first());
    await page.getByRole('row', { name: /mail on web-1.*Problem.*no recent report/ }).waitFor();
    expect(await findBarriers(page)).toEqual([]);
  });

  it('can read the token from a store, which the page lists with its problem', async () => {
    const { fleet, page } = dashboard();
    const item = { name: 'ci', secret: 'deploy', store: 'command', store_command: ['/bin/false'] };
    const config = fleet.write('ops.yaml', JSON.stringify({ token_files: [item] }));
    fleet.startAgent('ops', '--config', config, '--join', fleet.write('ops.token', await fleet.addHost('ops')));
    await fleet.ask('POST', '/v1/secrets', { name: 'deploy', usedBy: ['ops'] });
    await page.keyboard.press('Escape');
    await press(page.getByRole('link', { name: 'Rotations' }).first());
    await page
      .getByRole('row', { name: /command:..ci ops .*store_refused: store_command exited with status 1/ })
      .waitFor();
    expect(await findBarriers(page)).toEqual([]);
  });
});
