/** Chooses how a unit is connected: as it is, with a front beside it, or through a wrapper. */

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

export type Way =
  | { readonly kind: 'plain'; readonly front: FrontChange | undefined }
  | { readonly kind: 'wrapper'; readonly reason: string };

/** Throws `unit_needs_wrapper` or `unit_unsupported` if the unit needs a wrapper, and cannot or must not have one. */
export async function chooseWay(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey & { readonly lines: readonly ListLine[] },
  ifWrapped: string | undefined,
): Promise<Way> {
  const { unit, options } = survey;
  const need = chooseWrapper(survey);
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
