/** Shares a hub and a signed-in browser tab among the tests of a suite. */
import type { OperatorRole } from '@rollcall/protocol';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import type { Fleet } from '../harness/fleet.ts';
import { launchChromium, openTab, type Tab } from './browser.ts';
import { createDashboardFleet, signInLink } from './dashboard-fleet.ts';

export interface Dashboard {
  readonly fleet: Fleet;
  /** Signed in as an operator. */
  readonly page: Page;
  /** Opens another tab with its own cookies. */
  readonly signIn: (role: OperatorRole) => Promise<Page>;
}

/** Every test fails if a tab records an incident. */
export function useDashboard(): () => Dashboard {
  const tabs: Tab[] = [];
  let browser: Browser;
  let fleet: Fleet;
  let page: Page;

  const signIn = async (role: OperatorRole) => {
    const tab = await openTab(browser, await signInLink(fleet, role));
    tabs.push(tab);
    return tab.page;
  };

  beforeAll(async () => {
    fleet = await createDashboardFleet('1s');
    browser = await launchChromium();
    page = await signIn('operator');
  });
  afterEach(() => expect(tabs.flatMap(({ incidents }) => incidents)).toEqual([]));
  afterAll(() => Promise.all([browser?.close(), fleet?.close()]));
  return () => ({ fleet, page, signIn });
}
