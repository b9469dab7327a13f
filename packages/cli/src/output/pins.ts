/**
 * Formats the output of the `rollcall pin` commands. A pin is the hub's record of the public key to which it encrypts a
 * host's secrets. A pending change is a different key that claims to belong to the host, and awaits an operator's
 * decision. The new key's fingerprint is truncated, so that the operator has to read it on the host before approving
 * it.
 */
import { countOf, fingerprintStart, formatAge, formatInstant, printable } from '@rollcall/core/wording';
import type { ListPinsAnswer, PendingPin, ShowPinAnswer } from '@rollcall/protocol';
import { formatUnreadable, suiteCell } from './hosts.ts';
import { formatFields, type View, wrap } from './page.ts';
import type { Cell } from './table.ts';

/**
 * Lists the pending key changes of all hosts with advice on deciding them, and the hosts whose key records are corrupt.
 */
export function formatPendingPins({ pending, unreadable }: ListPinsAnswer, view: View): string[] {
  const damaged = unreadable.flatMap((host) => formatUnreadable(printable(host), ['host_keys'], view));
  if (pending.length === 0)
    return [damaged.length === 0 ? 'No pending key changes.' : 'No readable key changes.', ...damaged];
  return [
    view.style.warn(`${countOf(pending.length, 'pending change')}. The hub still encrypts secrets to the pinned key.`),
    ...pending.flatMap((change) => ['', view.style.bold(printable(change.host)), ...formatPending(change, view)]),
    '',
    ...formatDecisionAdvice('HOST', view),
    ...damaged,
  ];
}

/** Formats one host's pin, along with any pending changes, freeze, recovery request or corrupt records. */
export function formatPin(answer: ShowPinAnswer, view: View): string[] {
  const { pin } = answer;
  const host = printable(answer.host);
  const fields: [string, Cell][] =
    pin === null
      ? [['pin', { text: 'none', paint: view.style.warn }]]
      : [
          ['pin', pin.fingerprint],
          ['suite', suiteCell(pin.suite, view)],
          ['trust', trustSourceText(pin.trustSource)],
          ['since', formatInstant(pin.since, view.nowMs)],
          ['last seen', formatAge(pin.lastSeenAt, view.nowMs)],
        ];
  if (answer.rotatesAt !== undefined) {
    const isDue = Date.parse(answer.rotatesAt) <= view.nowMs;
    fields.push(['rotates', isDue ? 'after the next heartbeat' : formatInstant(answer.rotatesAt, view.nowMs)]);
  }
  if (answer.approved !== null)
    fields.push(['approved', answer.approved], ['', 'takes effect when the host publishes this key']);
  return [
    view.style.bold(host),
    ...formatFields(fields, view),
    ...answer.pending.flatMap((change) => ['', view.style.warn('pending'), ...formatPending(change, view)]),
    ...(answer.pending.length === 0 ? [] : ['', ...formatDecisionAdvice(host, view)]),
    ...(answer.frozen === true ? formatFrozen(host, view) : []),
    ...formatRecovery(host, answer, view),
    ...formatUnreadable(host, answer.unreadable, view),
  ];
}

function formatFrozen(host: string, view: View): string[] {
  const text =
    'The key is frozen: a machine authenticated with this key but sent an outdated counter, which means that the host’s disk was copied or restored.';
  return ['', ...wrap(text, view.width).map(view.style.bad), ...formatCopiedDiskAdvice(host, ' --unfreeze')];
}

function formatCopiedDiskAdvice(host: string, flags = ''): string[] {
  return [
    'If you restored the host, or have deleted all copies of its disk:',
    `  rollcall pin rotate ${host}${flags}`,
    'Otherwise, evict the host and rotate its shared tokens:',
    `  rollcall host evict ${host}`,
    '  docs/guides/respond-to-a-leak.md#one-host-leaked',
  ];
}

const approvalReasons: Readonly<Record<string, string>> = {
  policy: 'the hub runs with `recovery: operator`',
  excluded_after_leak: 'the host was excluded from a rotation after a leak',
  copied_disk: 'the key is frozen',
};

/** Describes a host's request to recover its credentials that awaits approval, and says whether approving is safe. */
function formatRecovery(host: string, { recovery, frozen }: ShowPinAnswer, view: View): string[] {
  if (recovery === undefined) return [];
  const { from, since, because } = recovery;
  const asked = `${from} asked to recover ${formatAge(since, view.nowMs)}`;
  if (recovery.otherMachine === true) {
    const warning = `${asked} with the host key and an expired token, but another machine sends heartbeats as ${host}. The disk was probably copied. Do not approve the recovery.`;
    return [
      '',
      ...wrap(printable(warning), view.width).map(view.style.bad),
      ...(frozen ? [] : formatCopiedDiskAdvice(host)),
    ];
  }
  const text = `${asked}. This needs approval because ${approvalReasons[because] ?? because}.`;
  return [
    '',
    ...wrap(printable(text), view.width).map(view.style.warn),
    'If that is your machine, and its disk was not stolen:',
    `  rollcall host recover ${host}`,
  ];
}

/**
 * Formats a pending change, with the evidence that helps to distinguish a reinstalled host from a clone or an attacker.
 */
function formatPending({ pinned, new: claimed, firstSeenAt, lastSeenAt, evidence }: PendingPin, view: View): string[] {
  const age = (time: string | null) => formatAge(time, view.nowMs);
  const pinnedKeyActivity = evidence.pinnedKeyStillPublishing
    ? {
        text: `still publishing, last ${age(evidence.pinnedKeyLastSeenAt)} (possibly two machines)`,
        paint: view.style.bad,
      }
    : `silent, last seen ${age(evidence.pinnedKeyLastSeenAt)}`;
  return formatFields(
    [
      ['pinned', pinned],
      ['new', `${fingerprintStart(claimed)} (read the full fingerprint on the host)`],
      [
        'new seen',
        `first ${age(firstSeenAt)}, last ${age(lastSeenAt)}, ${countOf(evidence.heartbeatsWithNewKey, 'heartbeat')}`,
      ],
      ['pinned key', pinnedKeyActivity],
      [
        'instances',
        evidence.instancesAlternate
          ? { text: 'two agents alternate, so one is a clone or an attacker', paint: view.style.bad }
          : 'one at a time',
      ],
      ['address', `${evidence.addressBefore ?? 'unknown'} before, ${evidence.addressNow ?? 'unknown'} now`],
      [
        'agent state',
        evidence.claims.startup === null ? 'not reported' : `${evidence.claims.startup} at startup (self-reported)`,
      ],
    ],
    view,
  );
}

function formatDecisionAdvice(host: string, view: View): string[] {
  return [
    ...wrap(
      'The new key belongs to a reinstalled host or to an attacker. To find out, run `rollcall agent status` on the host and compare the fingerprints.',
      view.width,
    ),
    ...wrap(
      'If you did not reinstall or restore the host, or reset its key, a copy of its disk may have replaced the pin. In that case, evict the host and rotate its shared tokens.',
      view.width,
    ),
    'If the host has the new key, approve it with the full fingerprint:',
    `  rollcall pin approve ${host} --fingerprint FULL`,
    'Otherwise, reject it:',
    `  rollcall pin reject ${host}`,
    ...wrap(
      'Rejecting the key does not revoke any credential. Continue with docs/guides/recover-a-host.md#reinstalled.',
      view.width,
    ),
  ];
}

function trustSourceText(trustSource: string): string {
  if (trustSource === 'first-use') return 'first-use: not confirmed yet (`rollcall pin confirm`)';
  return trustSource === 'operator'
    ? 'operator: an operator verified the fingerprint'
    : 'join-token: the host joined with a join token';
}
