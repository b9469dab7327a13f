/**
 * The root of the dashboard. `App` handles sign-in, and `Shell` renders the top bar and the page that the current
 * address selects.
 */
import { useErrorBoundary, useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import { ActionHost } from '../actions/action-host.tsx';
import { AuditPage } from '../audit/audit-page.tsx';
import type { Browser } from '../browser.ts';
import { CalendarPage } from '../calendar/calendar-page.tsx';
import { FleetPage } from '../fleet/fleet-page.tsx';
import { HostPage } from '../host/host-page.tsx';
import { KeysPage } from '../keys/keys-page.tsx';
import { PoolPage } from '../pools/pool-page.tsx';
import { PoolsPage } from '../pools/pools-page.tsx';
import { RevocationsPage } from '../revocations/revocations-page.tsx';
import { RotationPage } from '../rotation/rotation-page.tsx';
import { RotationsPage } from '../rotation/rotations-page.tsx';
import { SecretPage } from '../secret/secret-page.tsx';
import { SecretsPage } from '../secrets/secrets-page.tsx';
import { SignInPage } from '../sign-in/sign-in-page.tsx';
import { useSignIn } from '../sign-in/use-sign-in.ts';
import { formatUtc } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Page } from '../ui/page.tsx';
import { Prose } from '../ui/prose.tsx';
import { type Address, links, useAddress } from './address.ts';
import { Live, useLostAtMs } from './live.tsx';
import { ServicesContext } from './services.ts';
import { TopBar } from './top-bar.tsx';

/** Renders the frame of the signed-in dashboard: the top bar, a warning if the hub is unreachable, and the page. */
export function Shell({ onSignOut }: { readonly onSignOut: () => Promise<void> }) {
  const address = useAddress();
  const path = address.path.join('/');
  const main = useRef<HTMLElement>(null);
  const shownPath = useRef(path);

  // After a link was followed, the keyboard and screen readers continue at the start of the new page.
  useLayoutEffect(() => {
    if (shownPath.current === path) return;
    shownPath.current = path;
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [path]);

  return (
    <>
      <TopBar section={address.path[0] ?? 'secrets'} onSkip={() => main.current?.focus()} onSignOut={onSignOut} />
      <main ref={main} tabIndex={-1}>
        <LostConnection />
        <CurrentPage key={path} {...address} />
      </main>
    </>
  );
}

/** Renders the page for an address. An unknown address or a rendering error shows a message instead. */
function CurrentPage({ path: [section = 'secrets', id], filters }: Address) {
  const [error] = useErrorBoundary();
  if (error !== undefined) {
    return (
      <Page title="This page failed">
        <p>
          <Prose text="Reload the page, because the hub may have been upgraded. If that does not help, run `rollcall status`." />
        </p>
      </Page>
    );
  }
  if (section === 'secrets') return id === undefined ? <SecretsPage filters={filters} /> : <SecretPage name={id} />;
  if (section === 'hosts') return id === undefined ? <FleetPage filters={filters} /> : <HostPage id={id} />;
  if (section === 'rotations') return id === undefined ? <RotationsPage /> : <RotationPage id={id} />;
  if (section === 'calendar') return <CalendarPage />;
  if (section === 'pools') return id === undefined ? <PoolsPage /> : <PoolPage name={id} />;
  if (section === 'revocations') return <RevocationsPage />;
  if (section === 'keys') return <KeysPage />;
  if (section === 'audit') return <AuditPage filters={filters} />;
  return (
    <Page title="Page not found">
      <p>
        Check the address, or go to the <a href={links.secrets()}>secrets</a>.
      </p>
    </Page>
  );
}

function LostConnection() {
  const lostAtMs = useLostAtMs();
  if (lostAtMs === null) return null;
  return (
    <div class="lost-connection" role="alert">
      <Notice tone="warn" title="The connection to the hub is lost. Reconnecting…">
        <Prose
          text={`This page shows the state as of ${formatUtc(lostAtMs)} UTC. Check your network, then run \`rollcall status\` on the hub.`}
        />
      </Notice>
    </div>
  );
}

/**
 * Renders nothing while the session is being checked, the sign-in page without a session, and otherwise the dashboard
 * with its hub client, live updates and action dialogs.
 */
export function App({ browser }: { readonly browser: Browser }) {
  const { hub, state, signOut } = useSignIn(browser);
  const services = useMemo(
    () => (state.kind === 'signed-in' ? { browser, hub, session: state.session, changes: new EventTarget() } : null),
    [browser, hub, state],
  );

  if (state.kind === 'checking') return null;
  if (state.kind === 'signed-out') return <SignInPage hub={hub} problem={state.problem} />;
  return (
    <ServicesContext.Provider value={services}>
      <Live>
        <ActionHost>
          <Shell onSignOut={signOut} />
        </ActionHost>
      </Live>
    </ServicesContext.Provider>
  );
}
