/** Routes of an agent: on its Unix socket, and on its TCP listener if it has one. */
import { limits } from '@rollcall/core/limits';
import { type Static, Type } from 'typebox';
import { count, probeReport } from '../heartbeat/heartbeat.ts';
import { inventoryBody } from '../heartbeat/inventory.ts';
import { agentLease } from '../heartbeat/leases.ts';
import { nullable } from '../schema/nullable.ts';
import { get, nothing, post, put } from '../schema/route.ts';
import { hostId, name, networkAddress, sentence, word } from '../schema/text-kinds.ts';

/** The versions of a shared token that a host accepts and sends. */
export const heldToken = Type.Object({
  secret: name(),
  accepts: Type.Array(count(1), { maxItems: limits.acceptedVersions }),
  sends: count(1),
  /** It signs or encrypts, so its programs need no probe. */
  isKey: Type.Optional(Type.Boolean()),
});
export type HeldToken = Static<typeof heldToken>;

/** `reason` is an error code, or `null` while the listener is open. */
export const listenerStatus = Type.Object({
  open: Type.Boolean(),
  /** The bound or configured address; `null` if no listener is configured. */
  address: nullable(networkAddress()),
  reason: nullable(word()),
});
export type ListenerStatus = Static<typeof listenerStatus>;

export const agentEchoAnswer = Type.Object({
  method: word(),
  path: sentence(limits.routeCharacters),
  authMethod: Type.Union([Type.Literal('command'), Type.Literal('shared-token')]),
  /** This host's id, if the caller sent its command bearer. */
  host: nullable(hostId()),
  /** The host id that a caller with a shared token claims. It is not verified. */
  declaredHost: nullable(hostId()),
});
export type AgentEchoAnswer = Static<typeof agentEchoAnswer>;

const evaluatedProbes = Type.Array(Type.Object({ ...probeReport.properties, passed: Type.Boolean() }));

export const agentProbeAnswer = Type.Object({
  /** The address of the agent's listener; `null` if none is configured. */
  address: nullable(networkAddress()),
  probes: evaluatedProbes,
  /** Programs on this host that check a shared token. */
  services: Type.Optional(
    Type.Array(
      Type.Object({
        name: name(),
        url: sentence(limits.probeUrlCharacters),
        probes: evaluatedProbes,
        /** Why there was no answer. */
        problem: nullable(word()),
        /** What a failed probe sent and got, without the token. */
        detail: Type.Optional(sentence(3 * limits.probeUrlCharacters)),
      }),
    ),
  ),
});
export type AgentProbeAnswer = Static<typeof agentProbeAnswer>;

export const agentRoutes = {
  setInventory: put(
    'agent',
    '/v1/inventory',
    'local',
    'Report free capacity and attributes',
    inventoryBody,
    Type.Object({}),
  ),
  echo: get('agent', '/v1/echo', 'caller', 'Identify the caller', agentEchoAnswer),
  lease: get('agent', '/v1/lease', 'local', 'Show this host’s lease', agentLease),
  probe: post('agent', '/v1/probe', 'local', 'Probe the agent’s listener now', nothing, agentProbeAnswer),
} as const;
