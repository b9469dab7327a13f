/** What `service connect` says about a Compose service, before and after. */

import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import type { Connected } from '../../connect/connect.ts';
import { riskOf } from '../../connect/plan/plan.ts';
import type { ComposePlan } from '../../connect/plan/plan-compose.ts';
import type { View } from '../page.ts';
import { describeBypass, describeFront } from './front.ts';
import { describeManagedFile } from './managed-file.ts';
import { type Description, type Report, wrapAll } from './parts.ts';
import { describeDrain } from './plain.ts';

export function describeComposePlan(plan: ComposePlan, view: View): Description {
  const { unit, front, files } = plan;
  return {
    lines: [
      ...wrapAll(front ? describeFront(front) : [], view),
      ...files.flatMap(describeManagedFile),
      ...wrapAll(describeRotation(plan), view),
      ...describeDrain(plan),
    ],
    question: riskOf(plan)
      ? `Connect ${shellWord(unit.id)}, and let rotations discard that data?`
      : front && `Connect ${unit.id}?`,
  };
}

export function describeComposeOutcome({ front, isBehind }: ComposePlan, connected: Connected): Report {
  const state = !connected.isRunning
    ? 'It is not running, and stays stopped.'
    : isBehind
      ? 'It gets the current version in its turn.'
      : 'It keeps running.';
  return { state, details: [], warnings: describeBypass(front, connected) };
}

function describeRotation({ unit: { id }, isRecreated, losses }: ComposePlan): string[] {
  return [
    `At each rotation, ${isRecreated ? `Compose creates ${id} again` : `Docker restarts ${id}`} in its turn. It takes no requests meanwhile.`,
    ...(losses.length > 0
      ? [`Warning: that discards its data in ${printable(losses.join(', '))}, which no volume has.`]
      : []),
  ];
}
