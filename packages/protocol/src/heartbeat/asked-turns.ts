/** The turn that `rollcall service connect` asks its agent for, and the agent the hub, before it restarts a unit. */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { budget, hostId, name, unitName, word } from '../schema/text-kinds.ts';

const fields = {
  /** New for each command. */
  id: name(),
  service: name(),
  secrets: Type.Array(name(), { maxItems: limits.namedSecrets }),
  budget: budget(),
};

/** A turn lasts while each heartbeat asks for it. */
export const askedTurn = Type.Object(fields);
export type AskedTurn = Static<typeof askedTurn>;

export const turnHolder = Type.Object({ id: name(), host: hostId() });

export const turnRequest = Type.Object({
  ...fields,
  unit: unitName(),
  /** `hold`, repeated while the command waits or works; then `done`, or `down` if the unit does not work. */
  step: word(),
});
export type TurnRequest = Static<typeof turnRequest>;

/** With neither a turn nor a holder, the hub has not answered. */
export const turnAnswer = Type.Object({ hasTurn: Type.Boolean(), holder: Type.Optional(hostId()) });
export type TurnAnswer = Static<typeof turnAnswer>;
