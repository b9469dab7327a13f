/** Durable first: an agent writes key material to disk before it uses it, and never overwrites its host key. */
import { decodeBase64url } from '@rollcall/core/bytes';
import { HostKeyPair, type HostKeySuite, parseHostPublicKey } from '@rollcall/core/seal';
import type { HeartbeatBody, JoinBody, KeyProofBody } from '@rollcall/protocol';
import type { AgentMachine } from '../machines/agent-machine.ts';
import { readJson } from '../machines/exchange.ts';
import { assertThat, type Check } from './invariant.ts';

/** A key that the agent sends would survive a power loss at this moment. */
const shownKeysAreDurable: Check = {
  onRequest: (_world, machine, { body }) => {
    if (body === undefined) return;
    const { nextKey, hostKey = nextKey } = readJson(body) as Partial<(JoinBody | HeartbeatBody) & KeyProofBody>;
    if (hostKey === undefined) return;
    const shown = typeof hostKey === 'string' ? hostKey : parseHostPublicKey(hostKey).fingerprint;
    const isDurable = durableKeys(machine).has(shown);
    assertThat(isDurable, 'durable first', () => `${machine.name} showed a key that is not on its disk`);
  },
};

/** A revision that the agent reports is already on disk. */
const whatIsHeldIsDurable: Check = {
  onRequest: (_world, machine, { body, path }) => {
    if (path !== '/v1/heartbeat' || body === undefined) return;
    const { held } = readJson(body) as { readonly held: Readonly<Record<string, { readonly revision: number }>> };
    const revision = held['master']?.revision;
    const isDurable = revision === undefined || durableRevisions(machine).has(revision);
    assertThat(
      isDurable,
      'durable first',
      () => `${machine.name} reports revision ${revision}, which is not on its disk`,
    );
  },
};

const hostKeysAreKept: Check = {
  onAgentState: (_world, machine, state) => {
    const key = state.durable.hostKeys[0]?.public.fingerprint;
    if (key === undefined || !state.onDisk) return;
    const former = keyOf.get(machine.lineage);
    keyOf.set(machine.lineage, key);
    const isKept = state.durable.hostKeys.some((kept) => kept.public.fingerprint === former);
    assertThat(former === undefined || isKept, 'durable first', () => `${machine.name} overwrote its host key`);
  },
};

const keyOf = new WeakMap<object, string>();

/** A host keeps its credentials until it has replacements. */
const credentialsAreKept: Check = {
  onAgentState: (_world, machine, { durable, onDisk }) => {
    const holds = durable.assignments.has('master');
    assertThat(
      holds || !withMasterKey.has(machine.lineage),
      'durable first',
      () => `${machine.name} deleted its credentials`,
    );
    if (holds && onDisk) withMasterKey.add(machine.lineage);
  },
};

const withMasterKey = new WeakSet<object>();

/** The agent keeps its previous state, so it survives one damaged file. */
const oneDamagedFileIsSurvived: Check = {
  onEnded: (_world, { name, disk }, code) => {
    const isLost = code === 'state_torn' && disk.damages === 1 && disk.completedWrites > 1 && !disk.hasFailed;
    assertThat(!isLost, 'durable first', () => `${name} was lost with one damaged file`);
  },
};

interface Durable {
  readonly fingerprints: readonly string[];
  readonly revision: number;
}

const readSlots = new WeakMap<Uint8Array, Durable | null>();

/** The states that are certain to survive a power loss. */
function durable({ disk }: AgentMachine): readonly Durable[] {
  const found: Durable[] = [];
  for (const [name, bytes] of disk.durableContents()) {
    if (!name.startsWith('state-')) continue;
    const known = readSlots.get(bytes);
    const slot = known === undefined ? readSlot(bytes) : known;
    readSlots.set(bytes, slot);
    if (slot !== null) found.push(slot);
  }
  return found;
}

const durableKeys = (machine: AgentMachine) => new Set(durable(machine).flatMap(({ fingerprints }) => fingerprints));
const durableRevisions = (machine: AgentMachine) => new Set(durable(machine).map(({ revision }) => revision));

const fingerprints = new Map<string, string>();

/** Cached, because expanding a key costs more than the rest of a write. */
function fingerprintOf({ suite, private: text }: { suite: HostKeySuite; private: string }): string {
  const expand = () => new HostKeyPair(suite, decodeBase64url(text) as Uint8Array).public.fingerprint;
  const fingerprint = fingerprints.get(suite + text) ?? expand();
  fingerprints.set(suite + text, fingerprint);
  return fingerprint;
}

function readSlot(slot: Uint8Array): Durable | null {
  try {
    const text = Buffer.from(slot).toString('utf8');
    const { state } = JSON.parse(text.slice(text.indexOf('\n') + 1)) as {
      state: {
        hostKeys: { suite: HostKeySuite; private: string }[];
        assignments: { secret: string; revision: number }[];
      };
    };
    return {
      fingerprints: state.hostKeys.map(fingerprintOf),
      revision: state.assignments.find((assignment) => assignment.secret === 'master')?.revision ?? 0,
    };
  } catch {
    return null;
  }
}

export const durableFirst: readonly Check[] = [
  shownKeysAreDurable,
  whatIsHeldIsDurable,
  hostKeysAreKept,
  credentialsAreKept,
  oneDamagedFileIsSurvived,
];
