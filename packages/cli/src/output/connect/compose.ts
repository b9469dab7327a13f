/** What `service connect` says about a Compose service, before and after. */

import { formatFix } from '@rollcall/core/internal/fixes';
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
      ...describeServerCopies(plan, view),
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
      ? 'It loads the current version when it gets a restart slot.'
      : 'It keeps running.';
  return { state, details: [], warnings: describeBypass(front, connected) };
}

function describeRotation({ unit: { id }, isRecreated, losses }: ComposePlan): string[] {
  return [
    `At each rotation, ${isRecreated ? `Compose recreates ${id}` : `Docker restarts ${id}`} when it gets a restart slot. The service is unavailable during that time.`,
    ...(losses.length > 0
      ? [
          `Warning: recreating the container discards its data in ${printable(losses.join(', '))}, which is not stored in a volume.`,
        ]
      : []),
  ];
}

/** Explains the choice between a database that keeps running and a variable that stays current. */
function describeServerCopies({ unit: { id }, serverCopies }: ComposePlan, view: View): string[] {
  return [...Map.groupBy(serverCopies, ({ unit }) => unit)].flatMap(([unit, same]) => {
    const variables = printable([...new Set(same.map(({ variable }) => variable))].join(' and '));
    const fact = `The server in ${unit} reads ${variables} only at its first start`;
    if (unit === id)
      return wrapAll(
        [
          `${fact}, so the server itself does not need a new container when the password changes. Connecting it keeps the variable current for commands such as backups, but restarts the database up to twice in each rotation.`,
        ],
        view,
      );
    const lead = `${fact}, so rotations leave the server running, and the variable keeps the old password. A backup that uses the variable through \`docker compose exec\` is then refused, until your next \`docker compose up -d\` recreates the database container. To keep the variable current, let each rotation restart the database too:`;
    return [...wrapAll([lead], view), `  ${formatFix({ command: 'service connect', args: [unit] })}`];
  });
}
