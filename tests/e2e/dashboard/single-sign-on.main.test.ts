/** Signs in through a real OpenID provider on another site, so the browser's rules for cookies apply. */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import Provider from 'oidc-provider';
import type { Browser, Page } from 'playwright-core';
import { expect, it, onTestFinished } from 'vitest';
import { createFleet, freePort } from '../harness/fleet.ts';
import { chromiumPath, enter, findBarriers, launchChromium, press } from './browser.ts';

const CLIENT_SECRET = 'the-client-secret-of-the-dashboard';

/** Accepts any password. The name of each account is also its group. */
async function startProvider(dashboardUrl: string): Promise<string> {
  const port = await freePort();
  const issuer = `http://localhost:${port}`;
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: 'rollcall',
        client_secret: CLIENT_SECRET,
        token_endpoint_auth_method: 'client_secret_post',
        redirect_uris: [`${dashboardUrl}/v1/oidc/callback`],
      },
    ],
    jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2_048 }).privateKey.export({ format: 'jwk' })] },
    claims: { profile: ['groups'] },
    ttl: { AccessToken: 60, Grant: 60, IdToken: 60, Interaction: 60, Session: 60 },
    findAccount: (_context, sub) => ({ accountId: sub, claims: () => ({ sub, groups: [sub] }) }),
  });
  const handle = provider.callback();
  const server = createServer((request, response) => void handle(request, response));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return issuer;
}

async function signIn(browser: Browser, dashboardUrl: string, account: string): Promise<Page> {
  const page = await browser.newPage();
  // The provider's forms ask for a web font.
  await page.route('https://**', (route) => route.abort());
  await page.goto(dashboardUrl);
  await press(page.getByRole('link', { name: 'Sign in with single sign-on' }));
  await page.locator('[name=login]').fill(account);
  await enter(page.locator('[name=password]'), 'any');
  await press(page.getByRole('button', { name: 'Continue' }));
  return page;
}

// Skipped where Chromium is not installed.
it.skipIf(chromiumPath === undefined)('single sign-on admits only a group that has a role', async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const dashboardUrl = `http://${address}`;
  const issuer = await startProvider(dashboardUrl);
  const fleet = await createFleet();
  onTestFinished(() => fleet.close());
  await fleet.hub().kill();
  await fleet.startHub(
    `--dashboard=${address}`,
    `--oidc-issuer=${issuer}`,
    '--oidc-client-id=rollcall',
    `--oidc-client-secret-file=${fleet.write('client-secret', CLIENT_SECRET)}`,
    '--oidc-roles=sre=operator',
  );
  const browser = await launchChromium();
  onTestFinished(() => browser.close());

  const refused = await signIn(browser, dashboardUrl, 'sales');
  await refused.getByText('Single sign-on failed.').waitFor();
  expect(await findBarriers(refused)).toEqual([]);

  const admitted = await signIn(browser, dashboardUrl, 'sre');
  await admitted.getByRole('heading', { level: 1, name: 'Secrets' }).waitFor();
  expect(await admitted.getByRole('banner').textContent()).toContain('oidc-subject:sre');
});
