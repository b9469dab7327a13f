/** Formats the results of `rollcall service pause` and `resume`, and the pauses in `service list`. */
import { citeCommand, formatCommand } from '@rollcall/core/internal/fixes';
import { printable } from '@rollcall/core/wording';
import type { PauseChange, Paused } from '../pause/change-pause.ts';
import { formatFields, type View, wrap } from './page.ts';

/** Returns the text after a pause. `agentFlags` repeat the choice of the agent in the suggested command. */
export function formatPaused(change: Paused, agentFlags: string, view: View): string[] {
  const name = printable(change.name);
  const headline = change.changed ? `Paused ${name}.` : `${name} is already paused.`;
  const effect = change.isAgentRunning
    ? 'The agent does not write, reload, restart or check the following:'
    : 'The agent is not running. When it starts, it does not write, reload, restart or check the following:';
  return [
    ...wrap(`${headline} ${effect}`, view.width),
    ...formatScope(change, view),
    ...wrap(
      'You can now edit the files and restart the program yourself. Planned rotations wait until you resume the program. After a leak, a paused program keeps the leaked version.',
      view.width,
    ),
    ...change.withFront.flatMap((unit) =>
      wrap(
        printable(
          `The front of ${unit} keeps running, and works only with the versions that the hub accepts. To use another value, run ${citeCommand('service remove', unit)}.`,
        ),
        view.width,
      ),
    ),
    formatResumeStep(change.name, agentFlags),
  ];
}

/** Returns the text after a resume. */
export function formatResumed(change: PauseChange, agentFlags: string, view: View): string[] {
  const name = printable(change.name);
  if (!change.changed) return [`${name} is not paused.`];
  const effect = change.isAgentRunning
    ? 'The agent brings the following up to date:'
    : 'The agent is not running. When it starts, it brings the following up to date:';
  return [
    ...wrap(`Resumed ${name}. ${effect}`, view.width),
    ...formatScope(change, view),
    `Check the result: rollcall service list${agentFlags}`,
  ];
}

/** Returns the line with the command that resumes the program `name`. */
export function formatResumeStep(name: string, agentFlags: string): string {
  return `To end the pause: ${printable(formatCommand('service resume', name))}${agentFlags}`;
}

function formatScope({ units, files }: PauseChange, view: View): readonly string[] {
  const rows = [...units.map((unit) => ['unit', unit] as const), ...files.map((path) => ['file', path] as const)];
  return formatFields(
    rows.map(([label, text]) => [label, printable(text)]),
    view,
  );
}
