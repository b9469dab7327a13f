/** What connecting one program would do, and what follows from a plan of any kind. */

import type { RollcallError } from '@rollcall/core/errors';
import { needsRestart } from '@rollcall/core/internal/units';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { VerbOptions } from '../../verb.ts';
import type { CheckSubject } from '../find/checks/check-subject.ts';
import type { Options, PlannedSecondary } from '../find/find-unit.ts';
import type { LateKey } from '../find/late-keys.ts';
import type { Target } from '../find/target.ts';
import type { CheckEntry } from '../records/check-entries.ts';
import { unitIdOf } from '../records/unit-names.ts';
import type { ListLine } from './list-lines.ts';
import { type ComposePlan, findDataRisk } from './plan-compose.ts';
import type { FilesPlan } from './plan-files.ts';
import type { PlainPlan } from './plan-plain.ts';
import type { SecondaryTrial } from './plan-secondary.ts';
import type { WrapperPlan } from './wrapper/plan-wrapper.ts';

export interface Request {
  readonly target: Target;
  /** The flags of `target` come before these. */
  readonly options: Options;
  /** Those that go into the command of a wrapper. */
  readonly runFlags: readonly VerbOptions[];
  /** Makes the plan refuse a wrapper, with this hint. */
  readonly ifWrapped?: string | undefined;
  /** Set once the server has proven its secondary. */
  readonly provenSecondary?: ProvenSecondary | undefined;
}

export interface ProvenSecondary {
  /** The secondary was empty, and the server has rejected an empty token. */
  readonly isEmptyWhenIdle: boolean;
}

export interface CheckPlan {
  readonly subject: CheckSubject;
  readonly entry: CheckEntry;
  readonly isChanged: boolean;
  /** The secondary of the server, whether this command or an earlier one has set it. */
  readonly secondary: PlannedSecondary | undefined;
  /** The check verifies versions, and no secondary, list or front lets the server accept two. */
  readonly acceptsOneValue: boolean;
  /** Set if the server has yet to prove its secondary. */
  readonly trial: SecondaryTrial | undefined;
}

export type UnitPlan = PlainPlan | ComposePlan | WrapperPlan;

/** A plan holds for the settings that the agent had when it was made. */
export type Plan<Kind = UnitPlan | FilesPlan> = Kind & {
  readonly request: Request;
  readonly setup: AgentSetup;
  /** Found before the command asks, because the unit's files may change meanwhile. */
  readonly lateKeys?: readonly LateKey[];
  readonly check?: CheckPlan;
};

export function changesAnything(plan: (UnitPlan | FilesPlan) & { readonly check?: CheckPlan }): boolean {
  return plan.check?.isChanged === true || changesProgram(plan);
}

/** Returns whether anything but the check changes. */
export function changesProgram(plan: UnitPlan | FilesPlan): boolean {
  if (plan.files.some(({ dropIns }) => dropIns.length > 0) || plan.from?.text !== plan.to?.text) return true;
  if (plan.kind === 'files') return false;
  return plan.kind === 'wrapper' ? !plan.isApplied : plan.front !== undefined || plan.lines.length > 0;
}

/** Whether connecting restarts the unit. `maybe`: not if a probe of its front shows that it has the token. */
export function restartOf(plan: UnitPlan): 'yes' | 'maybe' | 'no' {
  if (!changesProgram(plan)) return 'no';
  if (plan.kind === 'wrapper') return needsRestart(plan.unit.properties) ? 'yes' : 'no';
  if (plan.restart === undefined) return 'no';
  return plan.mayProbe ? 'maybe' : 'yes';
}

/** The lines that connecting adds to environment files. A wrapper sets such a variable itself. */
export function linesOf(plan: UnitPlan): readonly ListLine[] {
  return plan.kind === 'wrapper' ? [] : plan.lines;
}

/** The error to throw unless a person has seen the plan. */
export function riskOf(plan: UnitPlan | FilesPlan): RollcallError | undefined {
  return plan.kind === 'compose' && changesProgram(plan) ? findDataRisk(plan) : undefined;
}

export function optionsOf({ options, target }: Request): Options {
  return { ...options, ...target.flags };
}

/** Returns the unit that the request names, as its program or with a flag such as `--reload-unit`. */
export function unitOf({ target, options }: Request): string | undefined {
  const name = target.unit ?? options.reloadUnit ?? options.restartUnit;
  return name && unitIdOf(name);
}
