import type { FleetTotals, HubStatusAnswer, SecretRow } from '@rollcall/protocol';
import { links } from '../app/address.ts';
import { attentionReasons, attentions } from '../host/attention.ts';
import { stillRefused } from '../rotation/still-refused.ts';
import { counted } from '../ui/numbers.ts';

/** Something that needs an operator. */
export interface Issue {
  readonly id: string;
  readonly tone: 'warn' | 'bad';
  readonly title: string;
  readonly text: string;
  readonly link?: { readonly label: string; readonly href: string };
}

/** The most urgent first. */
export function findIssues(totals: FleetTotals, status: HubStatusAnswer, secrets: readonly SecretRow[]): Issue[] {
  const issues = [...hubIssues(status), ...secrets.flatMap(callerIssues), ...hostIssues(totals)];
  return [...issues.filter(({ tone }) => tone === 'bad'), ...issues.filter(({ tone }) => tone === 'warn')];
}

function hubIssues({ checks, replicas = [] }: HubStatusAnswer): Issue[] {
  return [
    ...checks
      .filter(({ ok }) => !ok)
      .map(({ name, detail }): Issue => {
        return { id: name, tone: 'bad', title: `Hub check failed: ${name.replaceAll('_', ' ')}`, text: detail };
      }),
    ...replicas
      .filter(({ state }) => state === 'silent')
      .map(({ name }): Issue => {
        const text = 'It has stopped or cannot reach the database. Check its log.';
        return { id: `replica:${name}`, tone: 'warn', title: `The replica ${name} is silent`, text };
      }),
  ];
}

function callerIssues(secret: SecretRow): Issue[] {
  const callers = stillRefused(secret);
  if (callers.length === 0) return [];
  return [
    {
      id: `secret:${secret.name}`,
      tone: 'bad',
      title: `${counted(callers.length, 'caller')} refused`,
      text: `A disabled version of ${secret.name} is still in use.`,
      link: { label: 'Show callers', href: links.rotation(secret.name) },
    },
  ];
}

function hostIssues({ attention }: FleetTotals): Issue[] {
  return attentionReasons.flatMap((reason) => {
    const hosts = attention[reason];
    if (hosts === undefined) return [];
    const { tone, label, meaning } = attentions[reason];
    const link =
      reason === 'pending_key'
        ? { label: 'Review keys', href: links.keys() }
        : { label: 'Show hosts', href: links.fleet({ state: reason }) };
    return { id: reason, tone, title: `${label}: ${counted(hosts, 'host')}`, text: meaning, link };
  });
}
