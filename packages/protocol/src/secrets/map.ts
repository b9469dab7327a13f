/** What sends, checks and stores a secret, as a graph of bounded size. */
import { mapColumns, mapKinds, mapStates } from '@rollcall/core/internal/map';
import { type Static, Type } from 'typebox';
import { count } from '../heartbeat/heartbeat.ts';
import { hostId, name, sentence, time, word } from '../schema/text-kinds.ts';

const mapNode = Type.Object({
  /** Does not change with the version. */
  id: word(),
  column: Type.Enum(mapColumns),
  /** `more` stands for the nodes that did not fit in the column. */
  kind: Type.Enum([...mapKinds, 'more']),
  name: sentence(2_000),
  place: sentence(),
  /** Set if the node is on one host. */
  host: Type.Optional(hostId()),
  count: count(1),
  /** How many of its members send, accept or contain which versions. No versions: unknown. */
  shares: Type.Array(Type.Object({ versions: Type.Array(count(1)), count: count(1) })),
  state: Type.Enum(mapStates),
  note: Type.Optional(sentence()),
  /** The ids of other nodes. */
  calls: Type.Array(word()),
  /** When a caller last called, or the scan for a copy was requested. */
  seenAt: Type.Optional(time()),
});
export type MapNodeRow = Static<typeof mapNode>;

export const mapAnswer = Type.Object({
  secret: name(),
  /** The versions that the hub accepts, oldest first. */
  versions: Type.Array(count(1)),
  nodes: Type.Array(mapNode),
  /** The hub's list of callers is full, so there may be others. */
  hasMoreCallers: Type.Boolean(),
});
export type MapAnswer = Static<typeof mapAnswer>;
