import type { Browser } from '../browser.ts';
import { Icon } from '../ui/icon.tsx';
import { useServices } from './services.ts';

const THEME_KEY = 'rollcall.theme';

export function applyStoredTheme(browser: Browser): void {
  document.documentElement.dataset['theme'] = browser.load(THEME_KEY) ?? 'system';
}

/** Switches between the system's theme and its opposite. */
export function ThemeButton() {
  const { browser } = useServices();
  const toggle = () => {
    const system = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light';
    const opposite = system === 'dark' ? 'light' : 'dark';
    browser.store(THEME_KEY, browser.load(THEME_KEY) === opposite ? null : opposite);
    applyStoredTheme(browser);
  };
  return (
    <button type="button" class="button quiet" aria-label="Switch between light and dark" onClick={toggle}>
      <Icon name="theme" />
    </button>
  );
}
