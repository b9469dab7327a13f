import { useEffect, useState } from 'preact/hooks';
import type { HubClient } from '../api/hub-client.ts';
import type { HubError } from '../api/hub-error.ts';
import { Brand } from '../app/top-bar.tsx';
import { ErrorNotice } from '../ui/notice.tsx';
import { Page } from '../ui/page.tsx';
import { Prose } from '../ui/prose.tsx';

export function SignInPage({ hub, problem }: { readonly hub: HubClient; readonly problem: HubError | undefined }) {
  const [hasOidc, setHasOidc] = useState(false);
  useEffect(() => {
    hub.call('signInMethods').then(
      ({ oidc }) => setHasOidc(oidc),
      () => setHasOidc(false),
    );
  }, [hub]);

  return (
    <main class="sign-in">
      <Brand />
      <div class="card padded">
        <Page title="Sign in">
          {problem !== undefined && <ErrorNotice error={problem} />}
          {hasOidc && (
            <a class="button primary" href="/v1/oidc/start">
              Sign in with single sign-on
            </a>
          )}
          <p>
            <Prose text={`${hasOidc ? 'Or run' : 'Run'} \`rollcall dashboard\` and open the link that it prints.`} />
          </p>
          <p class="muted">The link works once. You need access to the hub’s socket, or an operator token.</p>
        </Page>
      </div>
    </main>
  );
}
