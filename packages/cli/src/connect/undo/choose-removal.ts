/** Decides what the name in `rollcall service remove NAME` stands for. */

import { RollcallError } from '@rollcall/core/errors';
import { shellWord } from '@rollcall/protocol';
import type { FrontPlan } from '@rollcall/run/internal/fronts';
import { type AgentChoice, choiceFlags } from '../../services/local-agent.ts';
import { assertFrontsStay } from '../plan/guard-removal.ts';
import { type Connection, hasFront } from '../records/connection.ts';
import { unitIdOf } from '../records/unit-names.ts';

export type Removal =
  | { readonly kind: 'unit'; readonly connection: Connection }
  | { readonly kind: 'front'; readonly front: FrontPlan }
  | { readonly kind: 'file'; readonly path: string }
  /** A unit that is not connected. */
  | { readonly kind: 'nothing' };

export interface Named {
  readonly name: string;
  /** Without links, if the name is that of a file. */
  readonly path: string | undefined;
  /** A front whose unit is not connected. A command that was killed has left it. */
  readonly strayFront: FrontPlan | undefined;
  /** The agent has a drop-in of that name, for a grant. */
  readonly isGrant: boolean;
}

/** Returns `undefined` for the name of a grant or a service. Throws `unit_depends` if a unit needs the file or grant. */
export function chooseRemoval(
  { name, path, strayFront, isGrant }: Named,
  connections: readonly Connection[],
  options: AgentChoice & { readonly force?: boolean },
): Removal | undefined {
  if (strayFront !== undefined) return { kind: 'front', front: strayFront };
  const need = path ?? name;
  const user = connections.find(
    (one) => !one.isByFile && (one.needs.includes(need) || (hasFront(one) && isGrant && one.name === name)),
  );
  if (user === undefined && isGrant) return undefined;
  const connection = connections.find(({ unit }) => unit === unitIdOf(name));
  if (connection !== undefined) return { kind: 'unit', connection };
  if (user !== undefined && !options.force) {
    const unit = `${shellWord(user.unit)}${choiceFlags(options)}`;
    const instead =
      path === undefined
        ? 'Remove the unit instead'
        : `If the file has moved, repeat \`rollcall service connect ${unit}\` with its flags and the new path, which releases this file. Otherwise remove the unit`;
    const hint = `${instead}: \`rollcall service remove ${unit}\`. To remove only what you specified, add --force.`;
    throw new RollcallError('unit_depends', { hint });
  }
  if (path === undefined && !/\.service$|@|^(?:compose|user):/.test(name)) return undefined;
  assertFrontsStay(connections, [need]);
  return path === undefined ? { kind: 'nothing' } : { kind: 'file', path };
}
