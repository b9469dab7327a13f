import { useMemo } from 'preact/hooks';
import { ActionHost } from '../actions/action-host.tsx';
import type { Browser } from '../browser.ts';
import { SignInPage } from '../sign-in/sign-in-page.tsx';
import { useSignIn } from '../sign-in/use-sign-in.ts';
import { Live } from './live.tsx';
import { ServicesContext } from './services.ts';
import { Shell } from './shell.tsx';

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
