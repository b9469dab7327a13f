import { describeDependent, isUnhealthy, nameDependent } from '@rollcall/core/internal/dependents';
import { withoutFileProblems } from '@rollcall/core/internal/faults';
import { describeReverted } from '@rollcall/core/wording';
import type { ShowHostAnswer, ShowPinAnswer } from '@rollcall/protocol';
import { ActionButton } from '../actions/action-button.tsx';
import { Notice } from '../ui/notice.tsx';
import { Prose, Untrusted } from '../ui/prose.tsx';
import { attentionReasons, attentions } from './attention.ts';
import { approveRecovery } from './host-actions.tsx';

export function HostProblems({ answer, keys }: { readonly answer: ShowHostAnswer; readonly keys: ShowPinAnswer }) {
  const { id, flags, status } = answer.host;
  const fill = (part: string) => part.replace('HOST', id);
  const recover = keys.recovery && !keys.recovery.otherMachine && (
    <ActionButton action={approveRecovery(id, keys.recovery.from)} />
  );
  return (
    <>
      {answer.reverted?.map((row) => {
        const { fact, fix } = describeReverted(row);
        return (
          <Notice key={row.secret} tone={attentions.reverted.tone} title={attentions.reverted.meaning}>
            <Untrusted text={fact} /> {row.owners.length === 0 ? <Prose text={fix} /> : <Untrusted text={fix} />}
          </Notice>
        );
      })}
      {attentionReasons
        .filter((reason) => reason !== 'reverted' && reason !== 'token_file_problem' && flags.includes(reason))
        .map((reason) => {
          const { tone, meaning, fix } = attentions[reason];
          return (
            <Notice key={reason} tone={tone} title={meaning} action={reason === 'recovery_needs_approval' && recover}>
              <Prose text={fix} fill={fill} />
            </Notice>
          );
        })}
      {answer.tokenFileProblems?.map(({ name, path = name, secret, code, message, hint }) => (
        <Notice key={name} tone={attentions.token_file_problem.tone} title={<Prose text={message} />}>
          <Prose text={hint} fill={fill} />
          <p class="muted">
            <Untrusted text={`Token file ${path} · secret ${secret} · ${code}`} />
          </p>
        </Notice>
      ))}
      {withoutFileProblems(answer)
        .filter(isUnhealthy)
        .map((row) => {
          const title = `${row.secret}: ${nameDependent(row)}`;
          const { sentence = '', fix = '' } = describeDependent(row) ?? {};
          return (
            <Notice key={title} tone="warn" title={<Untrusted text={title} />}>
              <Prose text={`${sentence} ${fix}`} />
            </Notice>
          );
        })}
      {(status === 'invited' || status === 'evicted') && (
        <Notice tone="neutral" title="The host needs a join token.">
          <Prose text="Start its agent with one. To create a new token, run `rollcall host rejoin HOST`." fill={fill} />
        </Notice>
      )}
    </>
  );
}
