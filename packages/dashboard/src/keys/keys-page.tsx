import { useQuery } from '../api/use-query.ts';
import { links } from '../app/address.ts';
import { attentions } from '../host/attention.ts';
import { Empty } from '../ui/card.tsx';
import { Loaded } from '../ui/loaded.tsx';
import { Notice } from '../ui/notice.tsx';
import { Page } from '../ui/page.tsx';
import { Prose } from '../ui/prose.tsx';
import { KeyChange } from './key-change.tsx';

const LISTED_CHANGES = 50;

export function KeysPage() {
  const query = useQuery('listPins', 'hosts');
  return (
    <Page title="Keys" subtitle="The hub encrypts secrets to a host’s pinned key until you approve another one.">
      <Loaded query={query}>
        {({ pending, unreadable }) => (
          <>
            {unreadable.map((host) => (
              <Notice key={host} tone="bad" title={<a href={links.host(host)}>{host}</a>}>
                {attentions.unreadable.meaning}
              </Notice>
            ))}
            {pending.slice(0, LISTED_CHANGES).map((change) => (
              <KeyChange key={change.host + change.new} change={change} />
            ))}
            {pending.length > LISTED_CHANGES && (
              <p class="muted">
                <Prose text={`${pending.length - LISTED_CHANGES} more: \`rollcall pin list\``} />
              </p>
            )}
            {pending.length + unreadable.length === 0 && (
              <div class="card">
                <Empty
                  tone="good"
                  title="No pending key changes"
                  text="A host appears here when it publishes another key, for example after a reinstall."
                />
              </div>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
