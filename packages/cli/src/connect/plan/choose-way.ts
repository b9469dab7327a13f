/**
 * Chooses how `rollcall service connect` connects a unit:
 * - as it is, with the agent updating its files and restarting it.
 * - with a front, a separate proxy that holds its requests during a restart, and can check their tokens.
 * - with a wrapper, which means that the unit starts through `rollcall run`.
 */

import { RollcallError } from '@rollcall/core/errors';
import { shellWord } from '@rollcall/protocol';
import { type AgentSetup, choiceFlags } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { usesServerKey } from '../find/tls/server-key.ts';
import type { FrontChange } from '../records/front-files.ts';
import { readFront } from '../records/front-files.ts';
import { assertOnDemand } from './evaluate-on-demand.ts';
import type { ListLine } from './list-lines.ts';
import { planFront } from './plan-front.ts';
import type { UnitSurvey } from './plan-places.ts';
import { unsupportedError } from './plan-server-tls.ts';
import { chooseWrapper } from './wrapper/choose-wrapper.ts';
import { findObstacle } from './wrapper/evaluate-unit.ts';

/** `plain` means without a wrapper, and with or without a front. `reason` says why the unit needs a wrapper. */
export type Way =
  | { readonly kind: 'plain'; readonly front: FrontChange | undefined }
  | { readonly kind: 'wrapper'; readonly reason: string };

/**
 * Returns how to connect the unit. Chooses a wrapper if the unit needs one, or if it has `--listen` or `--hold` and
 * cannot have a front. If the unit then cannot or must not have a wrapper, throws `unit_needs_wrapper`,
 * `unit_unsupported` or `unit_tls_unsupported`. `ifWrapped` forbids a wrapper, and is the hint of that error.
 */
export async function chooseWay(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey & { readonly lines: readonly ListLine[] },
  ifWrapped: string | undefined,
): Promise<Way> {
  const { unit, options } = survey;
  const need = chooseWrapper(survey);
  // `planFront` returns a string with the reason if the unit cannot have a front.
  const front =
    need === undefined && (options.listen ?? options.hold) ? await planFront(context, setup, survey) : undefined;
  assertOnDemand(options, typeof front === 'object' ? { from: front.from } : { wrapperReason: need ?? front });
  if (typeof front === 'object') return { kind: 'plain', front };
  const reason = need ?? (front && `${front}.`);
  if (reason === undefined) return { kind: 'plain', front: undefined };
  if (usesServerKey(options))
    throw unsupportedError(survey, `it would need a wrapper, which cannot connect over TLS, because ${reason}`);
  const unwrappable = findObstacle(unit)?.reason;
  if (options.tlsCert !== undefined && unwrappable !== undefined)
    throw new RollcallError('unit_unsupported', {
      reason: `--tls-cert needs a wrapper, and \`rollcall run\` cannot start it, because ${unwrappable}`,
      hint: 'If the server terminates TLS itself, leave out --tls-cert and --to. With only --tls-key, Rollcall uses a front instead of a wrapper.',
    });
  if (front !== undefined && unwrappable !== undefined)
    throw new RollcallError('unit_unsupported', {
      reason: `it cannot use a front, because ${front}, and it cannot use a wrapper, because ${unwrappable}`,
    });
  const refusal = { reason: reason.replace(/\.$/, '') };
  if (options.drain !== undefined)
    throw new RollcallError('unit_needs_wrapper', {
      ...refusal,
      hint: `--drain does not work with a wrapper (\`rollcall run\`). ${survey.from?.isWrapped ? 'Add --unwrap' : 'Remove that cause'}, or leave out --drain.`,
    });
  if (options.unwrap) throw new RollcallError('unit_needs_wrapper', refusal);
  if ((await readFront(context, setup, unit.id)) !== undefined)
    throw new RollcallError('unit_unsupported', {
      reason: `it has a front, and would need a wrapper instead, because ${reason}`,
      hint: `Remove the front first: \`rollcall service remove ${shellWord(unit.id)}${choiceFlags(options)}\`.`,
    });
  if (ifWrapped !== undefined) throw new RollcallError('unit_needs_wrapper', { ...refusal, hint: ifWrapped });
  return { kind: 'wrapper', reason };
}
