/** A new secret with `adopt_from` has no value yet. The hub keeps its declaration, and carries that out at the adoption. */
import {
  type Change,
  changeSecret,
  type FileProblem,
  type FleetFile,
  findNamed,
  type HubSetup,
  pathOf,
  sectionOf,
} from '@rollcall/core/internal/fleet-file';
import { type Actor, auditChange } from '../../audit/audit.ts';
import type { Tx } from '../../database/schema.ts';
import type { Basics } from '../../hub.ts';
import { permissions } from '../../secrets/adoption/permissions.ts';

interface Planned {
  readonly wanted: FleetFile;
  readonly present: HubSetup;
  readonly changes: readonly Change[];
}

/** `imported` has the values that come with the request. */
export function listWaiting({ wanted, present }: Planned, imported: ReadonlyMap<string, unknown>): Set<string> {
  const added = Object.entries(wanted.secrets ?? {})
    .filter(([name, { adopt_from, generate }]) => adopt_from?.length && !generate && !imported.has(name))
    .map(([name]) => name)
    .filter((name) => findNamed(present.file.secrets, name) === undefined);
  return new Set([...(present.waiting ?? []), ...added]);
}

/** Waiting secrets for which the file now wants another source. */
export function findStranded({ secrets }: FleetFile, { waiting = [] }: HubSetup): FileProblem[] {
  return waiting.flatMap((name) => {
    const declared = findNamed(secrets, name);
    if (declared === undefined || (declared.adopt_from?.length && !declared.generate)) return [];
    const text = `is still waiting for its value from a Kubernetes Secret; keep adopt_from and do not set generate, or first run \`rollcall secret create ${name} --used-by ${declared.used_by?.join(' ') || 'HOST'}\``;
    return { path: ['secrets', name], text };
  });
}

/** Call after the permissions are written. */
export async function keepDeclarations(
  hub: Basics,
  tx: Tx,
  { wanted, present, changes }: Planned,
  waiting: ReadonlySet<string>,
  actor: Actor,
): Promise<void> {
  const ofSecrets = changes.filter((change) => sectionOf(change) === 'secrets');
  for (const [name, own] of Map.groupBy(ofSecrets, (change) => change.name)) {
    const [before = {}, after = {}] = [present.file, wanted].map(({ secrets }) => findNamed(secrets, name));
    const from = (before.adopt_from ?? after.adopt_from) && (await permissions.find(tx, hub.vault, name))?.from;
    if (from === undefined) continue;
    const { id, kind, authMethod, verified } = actor;
    const kept = { declared: changeSecret(before, after, own), by: { id, kind, authMethod, verified } };
    await permissions.write(tx, hub.vault, name, { from, ...(waiting.has(name) && { waiting: kept }) });
    const changed = own.map((change) => `${change.action} ${pathOf(change).join('.')}`);
    if (waiting.has(name)) await auditChange(hub, tx, actor, 'secret.declared', name, { changed });
  }
}
