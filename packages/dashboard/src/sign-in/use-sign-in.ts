import { useLayoutEffect, useState } from 'preact/hooks';
import { CSRF_TOKEN_KEY, createHubClient, type HubClient } from '../api/hub-client.ts';
import { HubError, sessionEnded, toHubError } from '../api/hub-error.ts';
import type { Session } from '../app/services.ts';
import type { Browser } from '../browser.ts';

type State =
  | { readonly kind: 'checking' }
  | { readonly kind: 'signed-in'; readonly session: Session }
  | { readonly kind: 'signed-out'; readonly problem?: HubError };

interface SignIn {
  readonly hub: HubClient;
  readonly state: State;
  readonly signOut: () => Promise<void>;
}

export function useSignIn(browser: Browser): SignIn {
  const [state, setState] = useState<State>({ kind: 'checking' });
  const [hub] = useState(() =>
    createHubClient(browser, () =>
      setState((last) => (last.kind === 'signed-in' ? { kind: 'signed-out', problem: sessionEnded } : last)),
    ),
  );

  useLayoutEffect(() => {
    const begin = () => {
      setState({ kind: 'checking' });
      findSession(hub, browser).then(setState, (error: unknown) =>
        setState({ kind: 'signed-out', problem: toHubError(error) }),
      );
    };
    // A link that is pasted into an open tab changes only the fragment.
    const beginIfLink = () => location.hash.startsWith('#sign-in') && begin();
    begin();
    addEventListener('hashchange', beginIfLink);
    return () => removeEventListener('hashchange', beginIfLink);
  }, [hub, browser]);

  const signOut = async () => {
    await hub.call('signOut');
    browser.store(CSRF_TOKEN_KEY, null);
    setState({ kind: 'signed-out' });
  };

  return { hub, state, signOut };
}

async function findSession(hub: HubClient, browser: Browser): Promise<State> {
  const { code, failure } = takeLink();
  if (failure !== null) return { kind: 'signed-out', problem: describeFailure(failure) };
  if (code !== null) {
    const { csrfToken, ...session } = await hub.call('signIn', { body: { code } });
    browser.store(CSRF_TOKEN_KEY, csrfToken);
    return { kind: 'signed-in', session };
  }
  if (browser.load(CSRF_TOKEN_KEY) === null) return { kind: 'signed-out' };
  return { kind: 'signed-in', session: await hub.call('showSession') };
}

/** Removes the one-time code from the address bar and the history. */
function takeLink(): { readonly code: string | null; readonly failure: string | null } {
  const fields = new URLSearchParams(location.hash.startsWith('#sign-in') ? location.hash.slice(1) : '');
  if (fields.size > 0) history.replaceState(null, '', '#/');
  return { code: fields.get('sign-in'), failure: fields.get('sign-in-error') };
}

/** Anyone can write a link, so only an error code is repeated from it. */
function describeFailure(code: string): HubError {
  return new HubError({
    code: /^[a-z_]{1,40}$/.test(code) ? code : 'unknown',
    title: 'Single sign-on failed.',
    hint: 'Try again, or use a one-time link. The hub’s log has the reason.',
  });
}
