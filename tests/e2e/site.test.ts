/** Runs `npm run site`, and uses the site in Chromium. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { chromiumPath, launchChromium } from './dashboard/browser.ts';
import { root } from './harness/child.ts';
import { firstOf } from './harness/sweep.ts';
import { waitUntil } from './harness/wait-until.ts';

// Skipped where Chromium is not installed.
describe.skipIf(chromiumPath === undefined)('the documentation site', () => {
  let server: ChildProcess;
  let browser: Browser;
  let url: string;
  let page: Page;
  let problems: string[];

  beforeAll(async () => {
    server = spawn(process.execPath, [join(root, 'scripts/site/main.ts')], {
      env: { ...process.env, NODE_ENV: 'production' },
    });
    let printed = '';
    for (const stream of [server.stdout, server.stderr]) stream?.on('data', (chunk: Buffer) => (printed += chunk));
    const findUrl = () => /is at (\S+)\. /.exec(printed)?.[1];
    await waitUntil('the build ends', () => server.exitCode !== null || findUrl() !== undefined, { withinMs: 500_000 });
    expect(server.exitCode, printed).toBeNull();
    url = findUrl() ?? '';
    browser = await launchChromium();
  }, 600_000);
  afterAll(async () => {
    if (server.kill()) await once(server, 'exit');
    await browser?.close();
  });

  beforeEach(async () => {
    problems = [];
    page = await browser.newPage({ baseURL: url, viewport: { width: 1440, height: 900 } });
    page.on('request', (request) => request.url().startsWith(url) || problems.push(`external: ${request.url()}`));
    page.on('response', (response) => response.status() < 400 || problems.push(`missing: ${response.url()}`));
    page.on('console', (message) => message.type() !== 'error' || problems.push(message.text()));
    page.on('pageerror', (error) => problems.push(error.message));
  });
  afterEach(async () => {
    await page.close();
    expect(problems).toEqual([]);
  });

  it.each(
    firstOf([
      ['disaster recovery', 'operations/backup.html#disaster-recovery'],
      ['rollcall hub accept-restore', 'reference/commands.html#rollcall-hub-accept-restore'],
      ['RollcallHubGone', 'runbooks/RollcallHubGone.html'],
    ]),
  )('finds %s with the keyboard', async (words, path) => {
    await page.goto('/');
    // The shortcut works only once the page's script has run.
    const open = () => page.keyboard.press('Control+k').then(() => page.getByRole('searchbox').isVisible());
    await waitUntil('the search opens', open, { withinMs: 60_000 });
    await page.getByRole('searchbox').pressSequentially(words);
    const first = page.locator('.VPLocalSearchBox .result').first();
    await expect.poll(() => first.getAttribute('href'), { timeout: 30_000 }).toContain(path);
    await page.keyboard.press('Enter');
    await page.waitForURL(`${url}${path}*`);
  });

  it.each([
    ['/README.html', 'Report a vulnerability', 'threat model'],
    ['/README.html', 'Changelog', 'Before you upgrade'],
    ['/reference/configuration.html', 'agent.example.yaml', '{{send}}'],
    ['/reference/configuration.html', 'hub.example.yaml', 'kek_file: /etc/rollcall/kek'],
  ])('leads from %s to %s, which is outside of docs', async (from, link, text) => {
    await page.goto(from, { waitUntil: 'networkidle' });
    await page.locator('main').getByRole('link', { name: link }).click();
    await page.waitForURL('**/repository/**');
    await page.locator('main').getByText(text).first().waitFor();
  });

  it('has a target for every link, anchor and image', async () => {
    await page.goto('/');
    const paths = globSync('**/*.html', { cwd: join(root, 'dist/site') });
    expect(paths.length).toBeGreaterThan(100);
    expect(await page.evaluate(`(${FIND_DEAD_LINKS})(${JSON.stringify(paths)})`)).toEqual([]);
  });
});

/** Runs in the browser. It is a string because the tests have no DOM types. */
const FIND_DEAD_LINKS = `async (paths) => {
  const loaded = new Map();
  const load = (path) => {
    const parse = async (response) => response.ok && new DOMParser().parseFromString(await response.text(), 'text/html');
    if (!loaded.has(path)) loaded.set(path, fetch(path).then(parse));
    return loaded.get(path);
  };
  const dead = [];
  for (const path of paths) {
    for (const element of (await load('/' + path)).querySelectorAll('a[href], img[src]')) {
      const target = new URL(element.getAttribute('href') ?? element.getAttribute('src'), location.origin + '/' + path);
      if (target.origin !== location.origin) {
        if (element.tagName === 'IMG' && target.protocol !== 'data:') dead.push(path + ': ' + target);
        continue;
      }
      const found = await load(target.pathname);
      if (!found || (target.hash !== '' && !found.getElementById(target.hash.slice(1)))) dead.push(path + ': ' + target);
    }
  }
  return dead;
}`;
