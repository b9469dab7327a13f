/** Decides whether a unit can have a front that runs only around its restarts. */

import { RollcallError } from '@rollcall/core/errors';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import type { Options } from '../find/find-unit.ts';
import { guards } from '../records/front-files.ts';

interface Circumstances {
  /** Why the unit would start through `rollcall run`. */
  readonly wrapperReason?: string | undefined;
  /** The front that the unit has now. */
  readonly from?: FrontPlan | undefined;
}

/** Throws `on_demand_unsupported` if the command has `--on-demand`, and the unit cannot have such a front. */
export function assertOnDemand({ onDemand, listen, hold }: Options, { wrapperReason, from }: Circumstances = {}): void {
  if (!onDemand) return;
  const refuse = (reason: string, hint?: string): never => {
    throw new RollcallError('on_demand_unsupported', { reason, ...(hint && { hint }) });
  };
  if (listen !== undefined) refuse('--listen needs a front that runs all the time, to check every request');
  if (hold === undefined) refuse('the command specifies no port to hold', 'Add --hold and the address of the server.');
  if (wrapperReason !== undefined) refuse(`the unit needs a wrapper, because ${wrapperReason.replace(/\.$/, '')}`);
  // Such a server does not start without its diversion, which only a lasting front keeps installed.
  if (from !== undefined && guards(from))
    refuse(
      'its front may be the only component that checks the token of requests',
      'If the server needs no such check, run the command once without --on-demand, and then with it.',
    );
}
