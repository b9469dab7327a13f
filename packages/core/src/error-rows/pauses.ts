/** Errors of `rollcall service pause`. */
import { decide, type Remedy } from '../remedies/remedy.ts';
import { onHost, option, place } from '../remedies/steps.ts';

// biome-ignore format: one row, one line
export const pauseRows = {
  // --- Paused programs
  service_paused: [409, 3, 'A program is paused, so the agent does not update it.', decide`When you have finished your repair, run ${option(onHost('service resume', place('PROGRAM')))} on its host.` as Remedy],
} as const;

/** Errors that only the commands for pauses print. */
// biome-ignore format: one row, one line
export const pauseCommandRows = {
  // --- Pausing and resuming programs
  pause_unknown: [404, 2, 'No unit, file or service with that name is connected to this agent.', '`rollcall service list` shows the names.'],
  pause_unsupported: [409, 3, 'Rollcall cannot pause this program. Nothing has changed.', 'To manage the program by hand, disconnect it with `rollcall service remove NAME`.'],
  pause_agent_too_old: [409, 3, 'The running agent is too old to pause a program. Nothing has changed.', 'Restart the agent so that it runs this release, for example with `systemctl restart rollcall-agent`, and repeat the command.'],
  pause_unconfirmed: [409, 3, 'The pause is recorded, but the agent has not finished a write, reload, restart or check that it began earlier.', 'Repeat the command to wait longer. Do not edit the files until it succeeds.'],
} as const;
