/** People who use Jupyter in Chromium while its token rotates. */
import { randomInt } from 'node:crypto';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { launchChromium } from '../../e2e/dashboard/browser.ts';
import { root } from '../../e2e/harness/child.ts';
import { type Call, GIVE_UP_MS } from '../harness/calls.ts';
import type { Front } from '../harness/front.ts';

/** On each host, one person logs in once and leaves a notebook open. Others keep arriving at the login page, or with a link. */
export async function browse({ site, targets, secret, keepCalling }: Front): Promise<() => Promise<void>> {
  const browser = await launchChromium();
  const first = secret();
  const notebooks = new Map<string, Page>();
  const judgeCells = async (when: string): Promise<void> => {
    const results = await Promise.all([...notebooks].map(([target, page]) => runCell(page, target)));
    const right = results.filter(Boolean).length;
    const result = `${right} of ${targets.length}`;
    site.report({ measure: `Cells that ran ${when}`, result, bound: 'all', isMet: right === targets.length });
  };
  for (const target of targets) {
    const page = await openPage(browser, 'browser-login');
    await logIn(page, target, first);
    await listFiles(page);
    notebooks.set(target, page);
  }
  await judgeCells('before the rotations');

  const visit =
    (enter: typeof logIn): Call =>
    async (caller) => {
      await using page = await openPage(browser, caller.name);
      await enter(page, caller.target, secret());
      return await listFiles(page);
    };
  keepCalling('browser-login', visit(logIn), 3_000);
  keepCalling('browser-link', visit(followLink), 3_000);
  keepCalling('browser-cookie', async ({ target }) => {
    const answer = String(await notebooks.get(target)?.evaluate(`fetch('/api/contents').then((one) => one.text())`));
    if (!answer.includes('sums.ipynb')) throw new Error(answer);
    return answer;
  });

  return async () => {
    await using closing = browser;
    await judgeCells('afterwards, with the first cookie');
    for (const [target, page] of notebooks) {
      await page.screenshot({ path: join(root, 'reports/field/jupyter/notebook.png') });
      const status = await logIn(await openPage(closing, 'operator'), target, first);
      site.report({
        measure: `A login with the first version at ${target}`,
        result: `${status}`,
        bound: '401',
        isMet: status === 401,
      });
    }
  };
}

/** The page shares no cookies with others. */
async function openPage(browser: Browser, userAgent: string): Promise<Page> {
  const page = await browser.newPage({ userAgent });
  page.setDefaultTimeout(GIVE_UP_MS);
  page.on('dialog', (leaving) => void leaving.accept());
  return page;
}

/** Returns the status with which the form was answered. */
async function logIn(page: Page, target: string, token: string): Promise<number | undefined> {
  await page.goto(`http://${target}/`);
  await page.locator('#password_input').fill(token);
  const [response] = await Promise.all([
    page.waitForResponse((one) => one.request().method() === 'POST'),
    page.locator('#login_submit').click(),
  ]);
  return response.status();
}

async function followLink(page: Page, target: string, token: string): Promise<number | undefined> {
  return (await page.goto(`http://${target}/?token=${token}`))?.status();
}

async function listFiles(page: Page): Promise<string> {
  return (await page.locator('#notebook_list').getByText('sums.ipynb').textContent()) ?? '';
}

/** The code and its result travel over the kernel's WebSocket. */
async function runCell(page: Page, target: string): Promise<boolean> {
  const factor = randomInt(1_000, 10_000);
  await page.goto(`http://${target}/notebooks/sums.ipynb`);
  await page.waitForFunction('window.Jupyter?.notebook?.kernel?.info_reply?.status === "ok"');
  const cell = page.locator('.code_cell').nth((await page.locator('.code_cell').count()) - 1);
  await cell.locator('.CodeMirror').click();
  await page.keyboard.type(`${factor} * 7`);
  await page.keyboard.press('Shift+Enter');
  return (await cell.locator('.output_result').textContent())?.trim() === `${factor * 7}`;
}
