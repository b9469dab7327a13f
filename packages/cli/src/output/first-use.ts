/** Formats the output of `pin exposure` and `pin accept-first-use`. */
import { countOf, fingerprintStart, formatAge, formatInstant } from '@rollcall/core/wording';
import type { AcceptFirstUseAnswer, ExposureAnswer } from '@rollcall/protocol';
import { type View, wrap } from './page.ts';
import { formatTable } from './table.ts';

const reasons: Readonly<Record<string, string>> = {
  invited: 'invited, not joined',
  suspended: 'suspended',
  keys_unreadable: 'keys unreadable',
  never_seen: 'never seen',
  stale: 'stale',
  agent_too_old: 'publishes no key',
  two_keys: 'two keys seen',
  too_new: 'key too new',
};

export function formatExposure(answer: ExposureAnswer, view: View): string[] {
  const { firstUse } = answer;
  return [
    firstUse.until === null
      ? 'Trust on first use is off.'
      : view.style.warn(
          `Trust on first use is on until ${formatInstant(firstUse.until, view.nowMs)}, for ${countOf(firstUse.hosts, 'host')}.`,
        ),
    `${countOf(answer.examined, 'host')} examined, ${answer.exposed} exposed, ${answer.eligible.length} eligible.`,
    ...formatExposed(answer, view),
    ...formatEligible(answer, view),
  ];
}

export function formatAccepted(answer: AcceptFirstUseAnswer, view: View): string[] {
  if (answer.until === null) return ['Trust on first use is off. Existing pins are unchanged.'];
  return [
    `Trust on first use is on until ${formatInstant(answer.until, view.nowMs)}, for ${countOf(answer.accepted.length, 'host')} only:`,
    ...formatTable([{ title: 'HOST', elastic: 20 }, { title: 'KEY' }], keyRows(answer.accepted), view.width),
    ...wrap(
      'Until you confirm its key, a host gets its own keys and the shared tokens assigned to it, but no certificate. Read the fingerprint on the host itself, then run: `rollcall pin confirm HOST --fingerprint FULL`',
      view.width,
    ),
  ];
}

function formatExposed({ hosts }: ExposureAnswer, view: View): string[] {
  if (hosts.length === 0) return [];
  const rows = hosts.map((host) => ({
    cells: [
      host.id,
      { text: reasons[host.why] ?? host.why, paint: view.style.warn },
      host.fingerprint === null ? '-' : fingerprintStart(host.fingerprint),
      host.address ?? '-',
      formatAge(host.firstSeenAt, view.nowMs),
    ],
  }));
  const columns = [
    { title: 'EXPOSED', elastic: 12 },
    { title: 'REASON' },
    { title: 'KEY' },
    { title: 'ADDRESS', elastic: 9 },
    { title: 'FIRST SEEN' },
  ];
  return [
    '',
    ...formatTable(columns, rows, view.width),
    ...wrap(
      'Anyone with the master key could get their own key pinned for these hosts, so trust on first use skips them. Rejoin them (`rollcall host rejoin`), or remove them.',
      view.width,
    ).map(view.style.dim),
  ];
}

function formatEligible({ eligible, exposed }: ExposureAnswer, view: View): string[] {
  if (eligible.length === 0) return [];
  return [
    '',
    ...formatTable([{ title: 'ELIGIBLE', elastic: 20 }, { title: 'KEY' }], keyRows(eligible), view.width),
    ...wrap('To pin the current keys of these hosts within the next day:', view.width).map(view.style.dim),
    `  rollcall pin accept-first-use on --until 24h --exposed ${exposed}`,
  ];
}

function keyRows(hosts: readonly { readonly id: string; readonly fingerprint: string }[]): { cells: string[] }[] {
  return hosts.map((host) => ({ cells: [host.id, fingerprintStart(host.fingerprint)] }));
}
