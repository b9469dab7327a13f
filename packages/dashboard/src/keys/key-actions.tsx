import { fingerprintStart } from '@rollcall/core/wording';
import type { PendingPin } from '@rollcall/protocol';
import type { Action } from '../actions/action.ts';
import { Prose } from '../ui/prose.tsx';

export function approveKey(change: PendingPin): Action<'approvePin'> {
  const { host } = change;
  return {
    label: 'Approve',
    question: `Approve the new key of ${host}?`,
    effects: (
      <>
        <p>
          The machine with this key becomes {host}, and <strong>receives all of its secrets</strong>. The pinned key
          stops working.
        </p>
        <p>
          <Prose text="Run `rollcall agent status` on the host itself, and enter the fingerprint that it shows." />
        </p>
        <p>
          Approve only if you reinstalled the host, restored it or reset its key. Otherwise, a copy of its disk may have
          replaced the pin: evict the host and rotate its shared tokens.
        </p>
      </>
    ),
    isDangerous: true,
    field: { label: 'Fingerprint on the host', problemWith: (typed) => problemWith(normalize(typed), change) },
    route: 'approvePin',
    input: (typed) => ({ params: { host }, body: { fingerprint: normalize(typed) } }),
    result: `The new key of ${host} is pinned.`,
  };
}

export function rejectKey({ host, new: fingerprint }: PendingPin): Action<'rejectPin'> {
  return {
    label: 'Reject',
    question: `Reject the new key of ${host}?`,
    effects: (
      <p>
        The hub forgets the key {fingerprintStart(fingerprint)} and keeps the pinned one. The sender of that key has a
        valid credential of {host}. If that was an attacker, evict the host too, and rotate its shared tokens. The
        master key may also have leaked.
      </p>
    ),
    route: 'rejectPin',
    input: () => ({ params: { host }, body: { fingerprint } }),
    result: `The new key of ${host} is rejected.`,
  };
}

function normalize(typed: string): string {
  return typed.replaceAll(/\s/g, '').toLowerCase();
}

/** The hub would also accept another pending key of the host. Here, the operator means this one. */
function problemWith(fingerprint: string, change: PendingPin): string | undefined {
  if (fingerprint === change.new) return undefined;
  if (!/^[0-9a-f]{64}$/.test(fingerprint)) return 'Enter all 64 hex digits of the fingerprint.';
  if (fingerprint === change.pinned) return 'The host still has its pinned key. Reject the new key.';
  return 'This fingerprint does not match the new key. Check for a typo. If there is none, reject the key.';
}
