/** What `service connect` says about a unit that starts through `rollcall run`, before and after. */

import { describeUnhonored, isJob, listUnhonored } from '@rollcall/core/internal/units';
import { printable } from '@rollcall/core/wording';
import type { Connected } from '../../connect/connect.ts';
import { restartOf } from '../../connect/plan/plan.ts';
import type { WrapperPlan } from '../../connect/plan/wrapper/plan-wrapper.ts';
import { hasPlaceholder } from '../../connect/plan/wrapper/wrap-command.ts';
import { choiceFlags } from '../../services/local-agent.ts';
import type { View } from '../page.ts';
import { describeManagedFile } from './managed-file.ts';
import { type Description, type Report, wrapAll } from './parts.ts';

const FROM_LOOPBACK =
  'Warning: to the program, every caller will appear to come from the loopback address. If the program trusts local callers, for example on an /admin page or for a login without a password, it will trust every caller that Rollcall lets through. Check its address-based access rules first.';

export function describeWrapperPlan(plan: WrapperPlan, view: View): Description {
  const { unit, to, reason } = plan;
  return {
    lines: [
      ...wrapAll([`${unit.id} starts through a wrapper, because ${printable(reason)}`], view),
      ...formatWrappedPlan(plan),
      ...wrapAll([...describeLimits(plan), ...(to.ports.length > 0 ? [FROM_LOOPBACK] : [])], view),
    ],
    question: `Connect ${restartOf(plan) === 'yes' ? 'and restart ' : ''}${unit.id}?`,
  };
}

/** The settings of the unit that do not apply when the wrapper restarts its program. */
export function describeLimits({ unit: { id, properties, settings }, options }: WrapperPlan): string[] {
  const unhonored = isJob(properties) ? [] : listUnhonored(settings);
  return unhonored.length === 0 ? [] : [`Warning: ${describeUnhonored(id, unhonored)}${choiceFlags(options)}`];
}

export function describeWrapperOutcome({ options }: WrapperPlan, { hasRestarted, exposed }: Connected): Report {
  return {
    state: hasRestarted ? 'It has restarted, and is running.' : 'The drop-in is untested until the unit next starts.',
    details: [
      ...(!hasRestarted && options.listen ? ['Rotations wait until the unit has started.'] : []),
      'The drop-in copies ExecStart. If you change ExecStart, repeat this command.',
      'Also repeat it if you edit a variable like $ARGS that sets the port or a secret.',
    ],
    warnings: exposed.map(
      (port) =>
        `Warning: the program now listens on port ${port} on every address. Configure it to listen on 127.0.0.1, or close that port in your firewall${options.listen ? ' and accept backend_exposed when a rotation asks' : ''}.`,
    ),
  };
}

/** Returns what the operator must do before an undo, for each port that they have moved themselves. */
export function describeMovesBack({ movedByHand, to }: WrapperPlan): string[] {
  return movedByHand.map(
    (port) =>
      `Before you undo this, change the program's configuration from ${printable(to.to[to.ports.indexOf(port)] ?? '')} back to port ${port}. Do not restart the program, because the undo command restarts it.`,
  );
}

function formatWrappedPlan({ to, grant, files }: WrapperPlan): string[] {
  const settings = to.text.split('\n').filter((line) => /^[^#]/.test(line));
  return [
    `Write ${to.path}:`,
    ...settings.map((line) => `  ${printable(line)}`),
    `Grant ${to.secrets.join(', ')} to ${grant.owner ?? 'root'}.`,
    ...files.flatMap(describeManagedFile),
    ...(settings.some(hasPlaceholder) ? ['Warning: other users of this host can see a secret in the arguments.'] : []),
  ];
}
