/** Drives Chromium with the keyboard, and records what a page must never do. */
import { readFileSync } from 'node:fs';
import axe, { type AxeResults } from 'axe-core';
import { type Browser, chromium, type Locator, type Page } from 'playwright-core';
import { findTool } from '../harness/tool.ts';

/** The headless shell has the same engine, and spends no time on a user interface of its own. */
export const chromiumPath = findTool('chromium-headless-shell') ?? findTool('chromium') ?? findTool('chromium-browser');

const MOST_TABS = 150;

export interface Tab {
  readonly page: Page;
  /** Violations of the content security policy, uncaught errors, alerts, and requests to other servers. */
  readonly incidents: readonly string[];
}

export function launchChromium(): Promise<Browser> {
  if (chromiumPath === undefined) throw new Error('Chromium is not on the PATH.');
  return chromium.launch({ executablePath: chromiumPath });
}

export async function openTab(browser: Browser, url: string): Promise<Tab> {
  const page = await browser.newPage({
    viewport: { width: 1_280, height: 800 },
    permissions: ['clipboard-read', 'clipboard-write'],
  });
  const incidents: string[] = [];
  page.setDefaultTimeout(40_000);
  page.on('pageerror', (error) => incidents.push(`uncaught: ${error.message}`));
  page.on('dialog', (dialog) => incidents.push(`alert: ${dialog.message()}`));
  page.on('request', (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin) incidents.push(`request: ${request.url()}`);
  });
  await page.exposeFunction('reportViolation', (directive: string) => incidents.push(`CSP: ${directive}`));
  await page.addInitScript(`addEventListener('securitypolicyviolation', (e) => reportViolation(e.violatedDirective))`);
  await page.goto(url);
  return { page, incidents };
}

/** Presses Tab or Shift+Tab until the element has the focus. Throws if the keyboard cannot reach it. */
export async function tabTo(target: Locator): Promise<void> {
  const page = target.page();
  await target.waitFor();
  for (let tabs = 0; tabs < MOST_TABS; tabs += 1) {
    if (await hasFocus(target)) return;
    const isBefore = await target.evaluate(
      (node) => node.compareDocumentPosition(node.ownerDocument.activeElement) === node.DOCUMENT_POSITION_FOLLOWING,
    );
    await page.keyboard.press(isBefore ? 'Shift+Tab' : 'Tab');
  }
  throw new Error(`Tab does not reach ${target}`);
}

export async function hasFocus(target: Locator): Promise<boolean> {
  return (await target.and(target.page().locator(':focus')).count()) > 0;
}

export async function press(target: Locator, key = 'Enter'): Promise<void> {
  await tabTo(target);
  await target.page().keyboard.press(key);
}

/** Replaces the text of a field, and presses Enter. */
export async function enter(field: Locator, text: string): Promise<void> {
  const { keyboard } = field.page();
  await press(field, 'ControlOrMeta+a');
  await keyboard.insertText(text);
  await keyboard.press('Enter');
}

export async function goTo(page: Page, name: string): Promise<void> {
  await press(page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name }));
  await page.getByRole('heading', { level: 1, name }).waitFor();
}

/** Waits until the button is enabled, and returns the dialog that it opens. */
export async function openDialog(page: Page, label: string): Promise<Locator> {
  await press(page.getByRole('button', { name: `${label}…`, disabled: false }).first());
  await page.getByRole('dialog').waitFor();
  return page.getByRole('dialog');
}

export async function confirm(dialog: Locator): Promise<void> {
  await press(dialog.locator('[type=submit]'));
  await dialog.waitFor({ state: 'detached' });
}

export async function download(button: Locator): Promise<string> {
  const [file] = await Promise.all([button.page().waitForEvent('download'), press(button)]);
  return readFileSync(await file.path(), 'utf8');
}

/** The findings of axe in both themes. The themes differ only in their colors. */
export async function findBarriers(page: Page): Promise<string[]> {
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(axe.source);
  const findings: string[] = [];
  for (const [colorScheme, options] of [
    ['dark', { runOnly: ['color-contrast', 'link-in-text-block'] }],
    ['light', {}],
  ] as const) {
    await page.emulateMedia({ colorScheme });
    const { violations } = await page.evaluate<AxeResults>(`axe.run(${JSON.stringify(options)})`);
    findings.push(...violations.flatMap(({ id, nodes }) => nodes.map(({ html }) => `${colorScheme}: ${id}: ${html}`)));
  }
  return findings;
}
