import { useState } from 'preact/hooks';
import { useQuery } from '../api/use-query.ts';
import type { Browser } from '../browser.ts';
import { Badge } from '../ui/badge.tsx';
import { Icon } from '../ui/icon.tsx';
import { links } from './address.ts';
import { useLostAtMs } from './live.tsx';
import { useServices } from './services.ts';

const THEME_KEY = 'rollcall.theme';

interface Props {
  readonly section: string;
  readonly onSkip: () => void;
  readonly onSignOut: () => Promise<void>;
}

export function TopBar({ section, onSkip, onSignOut }: Props) {
  const { session } = useServices();
  const isLost = useLostAtMs() !== null;
  const pendingKeys = useQuery('listPins', 'hosts').data?.pending.length ?? 0;
  const [hasFailed, setHasFailed] = useState(false);
  const link = (name: string, href: string) => ({ href, 'aria-current': section === name && ('page' as const) });
  return (
    <header class="top-bar">
      <button type="button" class="button skip" onClick={onSkip}>
        Skip to content
      </button>
      <Brand />
      <nav aria-label="Pages">
        <a {...link('secrets', links.secrets())}>Secrets</a>
        <a {...link('rotations', links.rotations())}>Rotations</a>
        <a {...link('calendar', links.calendar())}>Calendar</a>
        <a {...link('hosts', links.fleet())}>Fleet</a>
        <a {...link('pools', links.pools())}>Pools</a>
        <a {...link('keys', links.keys())}>
          Keys {pendingKeys > 0 && <span class="count warn">{pendingKeys} pending</span>}
        </a>
        <a {...link('revocations', links.revocations())}>Revocations</a>
        <a {...link('audit', links.audit())}>Audit</a>
      </nav>
      <div class="account">
        {isLost ? <Badge tone="warn">Disconnected</Badge> : <span class="live">Live</span>}
        <span class="who">
          <bdi>{session.name}</bdi> <span class="count">{session.role}</span>
        </span>
        <ThemeButton />
        <button type="button" class="button quiet" onClick={() => void onSignOut().catch(() => setHasFailed(true))}>
          {hasFailed ? 'Sign-out failed. Try again' : 'Sign out'}
        </button>
      </div>
    </header>
  );
}

export function Brand() {
  return (
    <span class="brand">
      <img src="/icon.svg" alt="" width="24" height="24" />
      Rollcall
    </span>
  );
}

export function applyStoredTheme(browser: Browser): void {
  document.documentElement.dataset['theme'] = browser.load(THEME_KEY) ?? 'system';
}

/** Switches between the system's theme and its opposite. */
function ThemeButton() {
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
