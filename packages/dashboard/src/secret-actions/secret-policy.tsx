import { citeCommand } from '@rollcall/core/internal/fixes';
import { describePolicy } from '@rollcall/core/internal/plan-wording';
import { sessionMayManage, sessionPolicyFields } from '@rollcall/core/internal/session-changes';
import type { PolicyAnswer } from '@rollcall/protocol/internal/policy';
import type { Action } from '../actions/action.ts';
import { ActionButton } from '../actions/action-button.tsx';
import { useQuery } from '../api/use-query.ts';
import { useNowMs } from '../app/live.tsx';
import { Card } from '../ui/card.tsx';
import { Loaded } from '../ui/loaded.tsx';
import { Prose } from '../ui/prose.tsx';
import { Fields } from './fields.tsx';
import { changesOf, type FormField, textOf } from './policy-form.ts';

export function SecretPolicy({ name, canSchedule = true }: { readonly name: string; readonly canSchedule?: boolean }) {
  const query = useQuery('showPolicy', 'rotations', { params: { name } });
  const nowMs = useNowMs();
  return (
    <Card
      title="Policy"
      aside={query.data && sessionMayManage(name) && <ActionButton action={change(query.data, canSchedule)} />}
    >
      <Loaded query={query}>{(answer) => <Fields fields={describePolicy(answer, nowMs)} trusted="now" />}</Loaded>
    </Card>
  );
}

const inputs: Readonly<Record<FormField, readonly [label: string, example: string]>> = {
  owner: ['Owner', 'a team or person'],
  every: ['Rotate every', 'such as 30d'],
  schedule: ['Or on a cron schedule', 'such as 0 9 1 * *'],
  allowedHours: ['Allowed hours', 'such as Mon-Fri 09:00-17:00; Sat'],
  timeZone: ['Time zone', 'such as Europe/Berlin; UTC by default'],
};

function change({ secret, policy }: PolicyAnswer, canSchedule: boolean): Action<'changePolicy'> {
  const fields = sessionPolicyFields.filter((field) => canSchedule || (field !== 'every' && field !== 'schedule'));
  const text = `With a period or a schedule, the hub starts rotations by itself. To change the quiet window or allow unattended rotations, use the command line: ${citeCommand('secret policy', secret)}.`;
  return {
    label: 'Change policy',
    question: `Change the policy of ${secret}?`,
    effects: (
      <p>
        <Prose text={canSchedule ? text : 'The hub never rotates this secret by itself.'} />
      </p>
    ),
    controls: fields.map((field, at) => (
      <div key={field} class="field">
        <label for={field}>{inputs[field][0]}</label>
        <input
          id={field}
          name={field}
          defaultValue={textOf(policy, field)}
          placeholder={inputs[field][1]}
          autofocus={at === 0}
          autocomplete="off"
          spellcheck={false}
        />
      </div>
    )),
    route: 'changePolicy',
    input: (_, read) => ({
      params: { name: secret },
      body: changesOf(policy, (field) => (fields.includes(field) ? read(field) : textOf(policy, field))),
    }),
    result: 'The policy has changed.',
  };
}
