/** Chooses the way to connect one program. */
import { isComposeUnit } from '@rollcall/core/internal/units';
import type { Target } from '../../programs/target.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { prepareCompose } from './connect-compose.ts';
import { prepareFiles } from './connect-files.ts';
import type { Connecting, Options } from './connect-output.ts';
import { prepareUnit } from './connect-unit.ts';

/** `ifWrapped` makes it refuse a wrapper, with this hint. */
export function prepare(
  context: Context,
  setup: AgentSetup,
  { unit, paths, flags }: Target,
  given: Options,
  ifWrapped?: string,
): Promise<Connecting> {
  const options = { ...given, ...flags };
  if (unit === undefined) return prepareFiles(context, setup, paths, options);
  return isComposeUnit(unit)
    ? prepareCompose(context, setup, unit, paths, options)
    : prepareUnit(context, setup, unit, paths, options, ifWrapped);
}
