import { fingerprintStart } from '@rollcall/core/wording';
import type { PendingPin } from '@rollcall/protocol';
import { ActionButton } from '../actions/action-button.tsx';
import { links } from '../app/address.ts';
import { Age } from '../ui/age.tsx';
import { Facts } from '../ui/card.tsx';
import { counted } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { approveKey, rejectKey } from './key-actions.tsx';

/** Shows only the start of the new fingerprint, so that the operator has to read it on the host. */
export function KeyChange({ change }: { readonly change: PendingPin }) {
  const { host, pinned, evidence } = change;
  const isSuspicious = evidence.pinnedKeyStillPublishing || evidence.instancesAlternate;
  return (
    <div class="card">
      <div class="card-head">
        <h2>
          New key for <a href={links.host(host)}>{host}</a>
        </h2>
        <div class="row">
          <ActionButton action={rejectKey(change)} />
          <ActionButton action={approveKey(change)} isPrimary={!isSuspicious} />
        </div>
      </div>
      <div class="notices">
        <Notice
          tone={isSuspicious ? 'bad' : 'warn'}
          title={
            isSuspicious
              ? 'Both keys are in use, so one may belong to a clone or an attacker.'
              : 'The new key belongs to a reinstalled host or to an attacker.'
          }
        >
          <Prose text="To find out, run `rollcall agent status` on the host. Approve the key only if that command shows the same fingerprint." />
        </Notice>
      </div>
      <div class="comparison">
        <div>
          <h3>Pinned key</h3>
          <Facts
            facts={{
              Fingerprint: <span class="mono fingerprint">{pinned}</span>,
              'Last seen': <Age time={evidence.pinnedKeyLastSeenAt} />,
              Address: <Untrusted text={evidence.addressBefore ?? 'unknown'} />,
            }}
          />
        </div>
        <div>
          <h3>New key</h3>
          <Facts
            facts={{
              Fingerprint: <span class="mono">{fingerprintStart(change.new)}</span>,
              'Last seen': <Age time={change.lastSeenAt} />,
              Address: <Untrusted text={evidence.addressNow ?? 'unknown'} />,
              'First seen': (
                <>
                  <Age time={change.firstSeenAt} />, {counted(evidence.heartbeatsWithNewKey, 'heartbeat')}
                </>
              ),
              'Agent state': evidence.claims.startup && `${evidence.claims.startup} at startup (self-reported)`,
            }}
          />
        </div>
      </div>
    </div>
  );
}
