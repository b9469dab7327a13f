/** Asks which dependents a change would cut off. */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { dependentRow } from '../fleet/dependent-row.ts';
import { count } from '../heartbeat/heartbeat.ts';
import { hostId, name, participant } from '../schema/text-kinds.ts';

const many = { maxItems: limits.importedHosts };
const hosts = Type.Array(hostId(), many);

/** Each field is one change. A name that does not exist affects nothing. */
export const previewBody = Type.Object({
  /** To evict, remove or suspend. */
  hosts: Type.Optional(hosts),
  rejoin: Type.Optional(hostId()),
  unassign: Type.Optional(Type.Object({ secret: name(), participants: Type.Array(participant(), many) })),
  endVersion: Type.Optional(Type.Object({ secret: name(), version: count(1) })),
  deleteSecret: Type.Optional(name()),
  setIssuer: Type.Optional(Type.Object({ secret: name(), host: hostId() })),
  removeVerifier: Type.Optional(Type.Object({ secret: name(), name: name() })),
  moveHosts: Type.Optional(Type.Object({ pool: name(), add: hosts, remove: hosts })),
  expirePool: Type.Optional(name()),
  removePool: Type.Optional(name()),
});
export type PreviewBody = Static<typeof previewBody>;

export const previewAnswer = Type.Object({
  /** The change ends a version of this secret, and stored data may need that version. */
  neededByData: Type.Optional(name()),
  dependents: Type.Array(dependentRow),
});
