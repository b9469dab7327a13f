/** Refuses to take a wrapper or a front away while its program depends on it. */

import { RollcallError } from '@rollcall/core/errors';
import { shellWord } from '@rollcall/protocol';
import { type AgentSetup, readStatus } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { type Connection, checksToken, hasFront } from '../records/connection.ts';
import { readFront } from '../records/front-files.ts';
import { entriesOf } from '../records/managed-entries.ts';

/** Throws `unit_rotating` if the program would lose a version together with its wrapper or front. */
export async function assertNotRotating(context: Context, setup: AgentSetup, from: Connection): Promise<void> {
  const { unit, secrets, isWrapped } = from;
  const checked = isWrapped ? checksToken(from) && secrets[0] : (await readFront(context, setup, unit))?.check?.secret;
  const { tokens = [] } = (await readStatus(context, setup.stateDir).catch(() => undefined)) ?? {};
  const rotating = tokens.find(
    ({ secret, isKey, accepts }) =>
      accepts.length > 1 && (secret === checked || (isWrapped && isKey && secrets.includes(secret))),
  );
  if (rotating) throw new RollcallError('unit_rotating', { secret: rotating.secret });
}

/** Throws `unit_depends` if a unit would lose its last file, and with it a front that may be its only check. */
export function assertFrontsStay(connections: readonly Connection[], paths: readonly string[]): void {
  const { unit } = connections.find((one) => hasFront(one) && one.needs.every((need) => paths.includes(need))) ?? {};
  const hint =
    unit &&
    `That would also remove the unit's front. Remove the unit first: \`rollcall service remove ${shellWord(unit)}\`.`;
  if (hint) throw new RollcallError('unit_depends', { hint });
}

/** Throws `unit_rotating` if one of these files has a secondary in use. Its server would keep both versions for good. */
export async function assertSecondariesIdle(
  context: Context,
  setup: AgentSetup,
  paths: readonly string[],
): Promise<void> {
  const secrets = paths.flatMap((path) => entriesOf(setup, path)).flatMap((one) => (one.secondary ? one.secret : []));
  if (secrets.length === 0) return;
  const { tokens = [] } = (await readStatus(context, setup.stateDir).catch(() => undefined)) ?? {};
  const rotating = tokens.find(({ secret, accepts }) => accepts.length > 1 && secrets.includes(secret));
  if (rotating)
    throw new RollcallError('unit_rotating', {
      secret: rotating.secret,
      reason: 'the server would keep accepting both versions',
    });
}
