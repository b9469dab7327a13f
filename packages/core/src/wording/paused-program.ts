/** Names a paused program in the command that resumes it. */
import { pauseRows } from '../error-rows/pauses.ts';
import type { Advice } from './steps.ts';

/** The host chooses the name. A plain one is neither a flag nor the end of a quote. */
const PLAIN_NAME = /^[\w/][\w./@:+-]*$/;

/** Returns the sentence and the remedy for a blocker whose `place` is the name of a paused program. */
export function adviceOfPause(place: string | undefined): Advice {
  const [, , text, hint] = pauseRows.service_paused;
  return [place === undefined ? text : `${text.slice(0, -1)} ({place}).`, fillProgram(hint, place)];
}

/** Returns the hint with `name` in its `service resume` command. The placeholder stays unless the name is plain. */
export function fillProgram(hint: string, name = ''): string {
  return PLAIN_NAME.test(name) ? hint.replace('service resume PROGRAM', `service resume ${name}`) : hint;
}
