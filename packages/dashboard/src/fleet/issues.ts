/**
 * Derives the dashboard's list of problems that need an operator from the status of the hub, its hosts and its secrets.
 * `health.tsx` displays the list.
 */
import { describeDependent } from '@rollcall/core/internal/dependents';
import { hasOwnSection, isWrongAnswer, nameGroup } from '@rollcall/core/internal/faults';
import { formatSpan, printable } from '@rollcall/core/wording';
import type { FleetAnswer, HubStatusAnswer, SecretRow } from '@rollcall/protocol';
import { links } from '../app/address.ts';
import { attentionReasons, attentions } from '../host/attention.ts';
import { counted } from '../ui/format.ts';

/** Something that needs an operator. */
export interface Issue {
  readonly id: string;
  readonly tone: 'warn' | 'bad';
  readonly title: string;
  readonly text: string;
  /** The hosts to list after the title. */
  readonly hosts?: readonly string[];
  readonly link?: { readonly label: string; readonly href: string };
}

const HOUR_MS = 3_600_000;
const NAMED_HOSTS = 5;
const FAULTS_PER_SECRET = 10;

/**
 * Returns all problems, with those of tone `bad` before the warnings. They cover failed hub checks, silent replicas,
 * refused callers, faults of dependents (the services and stores that rely on a secret), problems of issuers (which
 * manage database logins and API keys), and hosts that need attention.
 */
export function findIssues(fleet: FleetAnswer, status: HubStatusAnswer, secrets: readonly SecretRow[]): Issue[] {
  const refusals = secrets.flatMap((secret) => callerIssues(secret, Date.parse(fleet.time)));
  const issues = [
    ...hubIssues(status),
    ...refusals,
    ...secrets.flatMap(dependentIssues),
    ...secrets.flatMap(issuerIssues),
    ...hostIssues(fleet),
  ];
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

/**
 * Returns one issue for a secret if callers were refused in the last 25 hours, unless their version is enabled again.
 * It is `bad` for the first hour. The hub lists a refused caller for 30 days even if it was fixed, but 25 hours are
 * enough to show whether a daily job is refused again.
 */
function callerIssues({ name, versions, refusedCallers = [] }: SecretRow, nowMs: number): Issue[] {
  const enabled = versions.filter(({ state }) => state === 'enabled').map(({ version }) => version);
  const agesMs = refusedCallers
    .filter(({ version }) => !enabled.includes(version))
    .map(({ lastAt }) => nowMs - Date.parse(lastAt))
    .filter((ageMs) => ageMs < 25 * HOUR_MS);
  if (agesMs.length === 0) return [];
  const newestMs = Math.min(...agesMs);
  const what = refusedCallers.some(({ isVersionValid }) => isVersionValid)
    ? 'could not log in with'
    : 'sent a disabled version of';
  return [
    {
      id: `secret:${name}`,
      tone: newestMs < HOUR_MS ? 'bad' : 'warn',
      title: `Refused: ${counted(agesMs.length, 'caller')}`,
      text: `A caller ${what} ${name} ${formatSpan(newestMs)} ago.`,
      link: { label: 'Show callers', href: links.rotation(name) },
    },
  ];
}

function dependentIssues({ name, faults = [] }: SecretRow): Issue[] {
  const shown = faults.filter(({ fault }) => !hasOwnSection(fault)).slice(0, FAULTS_PER_SECRET);
  return shown.map((group, at) => {
    const { host, health } = group.first;
    const { sentence = '', fix = '' } = describeDependent(group.first) ?? {};
    return {
      id: `dependent:${name}:${at}`,
      tone: isWrongAnswer(group.fault) ? 'bad' : 'warn',
      title: printable(`${name}: ${nameGroup(group)}`),
      text: `${sentence} ${fix}`,
      ...(host !== null && health !== 'orphaned' && { link: { label: 'Show host', href: links.host(host) } }),
    };
  });
}

function issuerIssues({ name, issuer }: SecretRow): Issue[] {
  if (issuer?.problem === undefined) return [];
  const title = `The issuer of ${name} has a problem`;
  const text = 'Rotations of this secret wait until it is fixed.';
  return [
    { id: `issuer:${name}`, tone: 'warn', title, text, link: { label: 'Show issuers', href: links.rotations() } },
  ];
}

/** Returns one issue per reason for which hosts need attention. It lists the hosts if there are at most five. */
function hostIssues({ totals, hosts: rows }: FleetAnswer): Issue[] {
  return attentionReasons.flatMap((reason) => {
    const count = totals.attention[reason];
    if (count === undefined) return [];
    const { tone, label, meaning } = attentions[reason];
    const hosts = rows.filter(({ attention }) => attention.includes(reason)).map(({ id }) => id);
    const link =
      reason === 'pending_key'
        ? { label: 'Review keys', href: links.keys() }
        : { label: 'Show hosts', href: links.fleet({ state: reason }) };
    const isFew = count === hosts.length && count <= NAMED_HOSTS;
    const title = isFew ? `${label}:` : `${label}: ${counted(count, 'host')}`;
    // If most hosts are offline, the cause is probably the hub or the network, as in the alert RollcallMostHostsSilent.
    const isOutage =
      reason === 'stale' && count > (totals.liveness['fresh'] ?? 0) + (totals.liveness['unconfirmed'] ?? 0);
    const text = isOutage ? 'Most hosts are offline. Check that they can reach the hub.' : meaning;
    return { id: reason, tone: isOutage ? 'bad' : tone, title, text, hosts: isFew ? hosts : [], link };
  });
}
