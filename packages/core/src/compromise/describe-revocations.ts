/** The revocation list in words. Commands are in backticks. */

import { countOf } from '../wording/phrases.ts';

interface List {
  readonly current: number;
  readonly lacking: readonly object[];
  readonly omitted: number;
  readonly isCrlCurrent: boolean;
  readonly incompleteUntil?: string | undefined;
}

type Gap = readonly [fact: string, fix: string];

const states: ReadonlyMap<string, string> = new Map([
  ['outdated', 'has not confirmed the list yet'],
  ['reloading', 'a program has not reloaded yet'],
  ['unreported', 'asks for no list; upgrade its agent'],
]);

/** Why a host lacks the list. */
export function describeLacking(state: string): string {
  return states.get(state) ?? state;
}

/** A service identity appears as the path of its SPIFFE ID. */
export function nameCertificateUse(use: string): string {
  return use.includes('/') ? `/${use}` : use;
}

export function describeReach({ current, lacking }: List): string {
  const hosts = current + lacking.length;
  return hosts === 0
    ? 'No active host needs the revocation list.'
    : `The revocation list has reached ${current} of ${countOf(hosts, 'host')}.`;
}

/** Why even a host that has the list may accept a certificate that should be revoked. */
export function describeListGaps({ incompleteUntil, isCrlCurrent, omitted }: List): Gap[] {
  const gaps: Gap[] = [];
  if (incompleteUntil !== undefined)
    gaps.push([
      'The hub cannot revoke certificates that were lost in the restore, unless their hosts have shown them since.',
      `They expire by ${incompleteUntil}. ${REPLACE_ROOT}`,
    ]);
  if (!isCrlCurrent)
    gaps.push(['The authority has not signed the CRL yet, so proxies lack it.', 'Run `rollcall hub status`.']);
  if (omitted > 0)
    gaps.push([
      `The list is full and lacks ${countOf(omitted, 'certificate')}.`,
      'To end all certificates, rotate the authority to a new root.',
    ]);
  return gaps;
}

/** The words for certificates that a restore has lost, and that no host has shown since. */
export function explainLostCertificates(host: string, until: string): string {
  return `The hub was restored. Of the certificates that ${host} got in the lost period, the hub revokes only those that the host has shown since. A host shows none if it has not returned or runs an agent before 0.4, and none that it has replaced. Programs may accept those until ${until}.`;
}

export const REPLACE_ROOT =
  'To end them sooner, replace the root. Run `rollcall authority request > request.pem`, and sign it with --new-root as that command shows. Then run `rollcall authority rotate chain.pem --reason leak --deadline 30m`';
