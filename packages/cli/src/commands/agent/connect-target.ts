/** Chooses the way to connect one program. */
import { formatFix } from '@rollcall/core/internal/fixes';
import { isComposeUnit } from '@rollcall/core/internal/units';
import { proposeFront } from '../../programs/propose-front.ts';
import { fixOf, type Target } from '../../programs/target.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import { readHeldSecrets } from '../../services/managed-files.ts';
import type { Context } from '../../verb.ts';
import { prepareCompose } from './connect-compose.ts';
import { prepareFiles } from './connect-files.ts';
import { type Connecting, mayAsk, type Options } from './connect-output.ts';
import { prepareUnit } from './connect-unit.ts';

export interface Prepared {
  readonly target: Target;
  readonly connecting: Connecting;
}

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

/** Adds a front if the program turns out to check a token. */
export async function withFront(
  context: Context,
  setup: AgentSetup,
  plain: Prepared,
  options: Options,
): Promise<Prepared> {
  const { secrets = [], files = [], front, wrapped } = plain.connecting.json;
  if (front || wrapped) return plain;
  const held = (await readHeldSecrets(context, setup)).filter(({ secret }) => secrets.includes(secret));
  const copies = files.flatMap((file) => file.copies);
  const flags = await proposeFront(
    context,
    plain.target,
    { held, copies },
    { ...options, mayAsk: mayAsk(context, options) },
  );
  if (flags === undefined) return plain;
  const target = { ...plain.target, flags };
  return { target, connecting: await prepare(context, setup, target, options, hintOfWrapper(target, options)) };
}

export function hintOfWrapper(target: Target, options: Options): string {
  return `To see what a wrapper would change, run \`${formatFix(fixOf(target, options))}\`.`;
}
