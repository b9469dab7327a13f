/**
 * Applies two of the Helm chart's values to the hub: `agent.pool`, the pool through which the chart's agent joins, and
 * `fleet`, a fleet file that declares the hub's setup. `follow-chart.ts` calls it periodically. Each value is applied
 * again only when its content changes, so that a restart does not undo what an operator has revoked since.
 */
import { hash } from 'node:crypto';
import { isRollcallError, type RollcallError } from '@rollcall/core/errors';
import { type Chart, withAdopter } from '@rollcall/core/internal/chart';
import type { FleetFile } from '@rollcall/core/internal/fleet-file';
import { readFleetFile } from '@rollcall/protocol/internal/fleet-file';
import { confirmRevocation } from '../../access/operators/confirm-revocation.ts';
import type { Operator } from '../../access/operators/operators.ts';
import { hubActor } from '../../audit/audit.ts';
import { EVERY_HOST } from '../../database/changes.ts';
import type { Using } from '../../hub.ts';
import { applySetup } from '../apply/apply-setup.ts';
import { completeFile } from '../apply/complete-file.ts';
import { planSetup } from '../apply/plan-setup.ts';
import { assertNone } from '../apply/problems.ts';
import { expectRevocations } from '../apply/routes.ts';

type Deps = Using<'cluster' | 'evidence' | 'pools' | 'wakeups'>;

export interface Values {
  readonly chart: Chart;
  /** The text of the fleet file, if the chart has one. */
  readonly fleet: string | undefined;
}

/** What the hub has applied so far, with digests of the content, and the problems of the last attempt. */
export interface Applied {
  /** The pool that the chart has created. */
  readonly pool?: { readonly name: string; readonly digest: string } | undefined;
  /** The applied fleet file. `extra` lists up to three entries that the hub has, but that the file omits. */
  readonly fleet?: { readonly digest: string; readonly extra: readonly string[] } | undefined;
  readonly problems: readonly string[];
}

/** The chart acts as an admin, because whoever can change its values can also run commands in the hub's pod. */
const actor: Operator = { ...hubActor, id: 'chart', role: 'admin' };
/** How many problems or extra entries a message lists. */
const LISTED = 3;

/**
 * Applies the values that differ from `before`, and returns the new state. If a value is refused, the result keeps its
 * earlier state and lists the problem. `copy` is the path of the fleet file's copy in the pod, which messages refer to.
 */
export async function applyValues(hub: Deps, values: Values, before: Applied, copy: string): Promise<Applied> {
  const problems: string[] = [];
  const orKeep =
    <Kept>(what: string, kept: Kept) =>
    (error: unknown): Kept => {
      if (!isRollcallError(error)) throw error;
      problems.push(`The hub has not applied ${what} from the Helm chart’s values. ${describe(error, copy)}`);
      return kept;
    };
  const pool = await applyPool(hub, values.chart, before.pool).catch(orKeep('`agent.pool`', before.pool));
  const fleet = await applyFleet(hub, values, before.fleet, copy).catch(orKeep('`fleet`', before.fleet));
  return { pool, fleet, problems };
}

/**
 * Parses the chart's fleet file, and adds the agent's pool to the secrets that it adopts. Throws `fleet_file_invalid`.
 */
export function readFleet({ chart, fleet = '' }: Values): FleetFile {
  return readFleetFile({ file: 'fleet', text: fleet }, { complete: (file) => withAdopter(file, chart.agentPool) }).file;
}

async function applyPool(hub: Deps, chart: Chart, before: Applied['pool']): Promise<Applied['pool']> {
  const { agentPool: name, pool } = chart;
  // The digest ignores these claims, which the 0.4 chart lacks and which only affect the names of new hosts. Otherwise
  // an upgrade would apply the pool again, and undo a revocation.
  const hasNamingClaims = pool?.jwt?.instance_claims?.join() === 'sub,pod_uid';
  const digest = digestOf([
    name,
    hasNamingClaims ? { ...pool, jwt: { ...pool?.jwt, instance_claims: undefined } } : pool,
  ]);
  if (name === undefined || pool === undefined || before?.digest === digest) return before;
  // Leave a pool that the chart did not create unchanged. An operator's pool may admit other accounts too.
  if (before?.name !== name && (await hub.pools.find(name)) !== undefined) return before;
  const text = JSON.stringify({ version: 1, pools: { [name]: pool } });
  await apply(hub, readFleetFile({ file: 'fleet', text }).file, '');
  return { name, digest };
}

async function applyFleet(
  hub: Deps,
  values: Values,
  before: Applied['fleet'],
  copy: string,
): Promise<Applied['fleet']> {
  if (values.fleet === undefined) return undefined;
  const file = readFleet(values);
  const digest = digestOf(file);
  if (before?.digest !== digest) await apply(hub, file, copy);
  else if (before.extra.length === 0) return before;
  const { kept } = await planSetup(hub, await completeFile(hub, { file }, actor), actor);
  // A whole secret or pool that the file omits may belong to another file.
  const extra = kept.filter(({ path: [section, name = ''] }) => Object.hasOwn(file[section as 'pools'] ?? {}, name));
  return { digest, extra: extra.slice(0, LISTED).map(({ path }) => path.join('.')) };
}

/** Applies a fleet file without pruning. Throws `fleet_file_invalid` or `apply_refused`. */
async function apply(hub: Deps, file: FleetFile, copy: string): Promise<void> {
  const body = await completeFile(hub, { file }, actor);
  const { mistakes, obstacles, needsValue, changes } = await planSetup(hub, body, actor);
  assertNone('fleet_file_invalid', mistakes);
  assertNone('apply_refused', obstacles);
  // Standard input carries only one value.
  const text = (name: string): string =>
    needsValue.length === 1
      ? `is new, and needs \`generate: true\`, \`adopt_from\`, or its value: \`rollcall apply --file ${copy} --import ${name}=- < FILE\``
      : 'is new, and needs `generate: true` or `adopt_from`. To import values instead, add one such secret at a time';
  assertNone(
    'apply_refused',
    needsValue.map((name) => ({ path: ['secrets', name], text: text(name) })),
  );
  if (changes.length === 0) return;
  await confirmRevocation(
    hub,
    EVERY_HOST,
    () => expectRevocations(hub),
    () => applySetup(hub, body, actor),
  );
  hub.reads.forget();
  hub.log.info('applied the values of the chart', { changes: changes.length });
}

function digestOf(value: unknown): string {
  return hash('sha256', JSON.stringify(value));
}

/** Formats an error for the hub's status. Omits line numbers, because Helm reorders the values. */
function describe({ details, row }: RollcallError, copy: string): string {
  const { problems, paths } = details as Partial<Record<'paths' | 'problems', readonly string[]>>;
  if (problems === undefined) return [row.text, details['reason'] ?? [], row.hint].flat().join(' ');
  const placed = problems.map((text, at) =>
    paths ? `${paths[at]?.replaceAll('\t', '.') || 'the file'}: ${text}` : text.replace(/^fleet:\d+: /, ''),
  );
  const more = placed.length > LISTED ? [`… and ${placed.length - LISTED} more`] : [];
  return [...placed.slice(0, LISTED), ...more]
    .map((text) => text.replace(/--prune$/, `\`rollcall apply --file ${copy} --prune\``).replace(/[^.?]$/, '$&.'))
    .join(' ');
}
