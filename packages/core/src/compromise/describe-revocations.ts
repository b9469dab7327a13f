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
  ['unreported', 'does not request the list; upgrade its agent'],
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
      'The hub cannot revoke certificates that were lost in the restore, unless their hosts have presented them to the hub since.',
      `They expire by ${incompleteUntil}. ${REPLACE_ROOT}`,
    ]);
  if (!isCrlCurrent)
    gaps.push(['The authority has not signed the CRL yet, so proxies do not have it.', 'Run `rollcall hub status`.']);
  if (omitted > 0)
    gaps.push([
      `The list is full and omits ${countOf(omitted, 'certificate')}.`,
      'To invalidate all certificates, rotate the authority to a new root.',
    ]);
  return gaps;
}

/** The words for certificates that a restore has lost, and that no host has shown since. */
export function explainLostCertificates(host: string, until: string): string {
  return `The hub was restored from a backup, and lost its record of the certificates that it issued to ${host} after that backup. It can revoke only those that the host has presented since the restore. A host presents no certificates if it has not reconnected or runs an agent older than 0.4, and never presents one that it has replaced. Programs may accept the unrevoked certificates until ${until}.`;
}

export const REPLACE_ROOT =
  'To invalidate them sooner, replace the CA root. Run `rollcall authority request > request.pem`, and sign it with --new-root as that command shows. Then run `rollcall authority rotate chain.pem --reason leak --deadline 30m`';
