import { nameDependent } from '@rollcall/core/internal/dependents';
import type { ShowHostAnswer } from '@rollcall/protocol';
import type { JSX } from 'preact';
import type { Action } from '../actions/action.ts';
import { Notice } from '../ui/notice.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';

const sharedJoinToken = <p>Hosts that share its join token and have not joined yet need a new one.</p>;

function warnOfDependents(dependents: ShowHostAnswer['dependents'] = []): JSX.Element | null {
  if (dependents.length === 0) return null;
  return (
    <Notice tone="warn" title="The hub can then no longer update or check:">
      <Untrusted text={dependents.map((row) => `${nameDependent(row)} (${row.secret})`).join(', ')} />
    </Notice>
  );
}

export function suspendHost({ host: { id: host }, dependents }: ShowHostAnswer): Action<'suspendHost'> {
  return {
    label: 'Suspend',
    question: `Suspend ${host}?`,
    effects: (
      <>
        <p>The hub refuses every request from {host} until you resume it. The host keeps its pinned key.</p>
        {warnOfDependents(dependents)}
        {sharedJoinToken}
      </>
    ),
    isDangerous: true,
    route: 'suspendHost',
    input: () => ({ params: { host } }),
    result: `${host} is suspended.`,
  };
}

export function resumeHost(host: string): Action<'resumeHost'> {
  return {
    label: 'Resume',
    question: `Resume ${host}?`,
    effects: <p>The hub accepts the credentials of {host} again, and delivers its current secrets.</p>,
    route: 'resumeHost',
    input: () => ({ params: { host } }),
    result: `${host} is active again.`,
  };
}

export function evictHost({ host: { id }, assignments, knowsMaster, dependents }: ShowHostAnswer): Action<'evictHost'> {
  const shared = assignments.map(({ secret }) => secret).filter((secret) => secret !== 'master');
  return {
    label: 'Evict',
    question: `Evict ${id}?`,
    effects: (
      <>
        <p>
          This revokes the pinned key, the other keys and the tokens of {id} immediately. The host needs a new join
          token to rejoin.
        </p>
        {warnOfDependents(dependents)}
        {sharedJoinToken}
        {knowsMaster === true && (
          <Notice tone="warn" title="The host knows the master key.">
            <Prose text="It can derive credentials for any host until you run `rollcall rotation start master --reason leak`." />
          </Notice>
        )}
        {knowsMaster === false && <p>The host does not know the master key, so you need not rotate it.</p>}
        {shared.length > 0 && (
          <Notice tone="warn" title={`The host knows ${shared.join(', ')}.`}>
            Shared tokens stay valid until you rotate them.
          </Notice>
        )}
      </>
    ),
    isDangerous: true,
    field: { label: 'Name of the host', problemWith: (typed) => (typed === id ? undefined : `Type ${id} to confirm.`) },
    route: 'evictHost',
    input: () => ({ params: { host: id }, body: {} }),
    result: `${id} is evicted.`,
  };
}

export function approveRecovery(host: string, from: string): Action<'approveRecovery'> {
  return {
    label: 'Approve recovery',
    question: `Let ${host} recover?`,
    effects: (
      <p>
        For one hour, <strong>any machine with the pinned key</strong> of {host} gets its current credentials. The
        request came from <Untrusted text={from} />.
      </p>
    ),
    isDangerous: true,
    route: 'approveRecovery',
    input: () => ({ params: { host } }),
    result: `${host} may recover within the next hour.`,
  };
}
