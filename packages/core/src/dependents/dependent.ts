/** What depends on a secret, and how healthy it is. */
import type { Probe } from '../rotation/model/participant.ts';

/** A service checks the secret, a program sends it, a store hands it out, and the issuer creates it. */
export type DependentKind = 'service' | 'program' | 'store' | 'issuer';

/**
 * `pending` passes by itself. `unknown`: no recent evidence, as on an offline host. `orphaned`: no agent is responsible
 * for it any more.
 */
export type Health = 'healthy' | 'pending' | 'failing' | 'unknown' | 'orphaned';

export interface Condition {
  readonly health: Health;
  /** A stable code; `null` if healthy. */
  readonly problem: string | null;
  /** Text from the host. */
  readonly cause?: string;
}

export interface Dependent extends Condition {
  readonly secret: string;
  readonly kind: DependentKind;
  readonly name: string;
  /** `null` for a verifier URL, for `UNLISTED`, and if the record is damaged. */
  readonly host: string | null;
  readonly pool: string | null;
  /** Of a managed file. */
  readonly path?: string;
  /** Where a store is. */
  readonly uri?: string;
  /** Tells stores with the same URI apart. Absent if the agent cannot say. */
  readonly site?: string;
  readonly storeVersion?: string;
  /** Services read the tokens to accept from this store. */
  readonly checksTokens?: boolean;
  /** The newest version that it is proven to have. */
  readonly version?: number;
  /** Since when it is `unknown` or `orphaned`. */
  readonly sinceMs?: number;
  /** How many dependents `UNLISTED` stands for. */
  readonly count?: number;
  /** A vanished service that stops no rotation, by its pool's rule or an acceptance. */
  readonly isAccepted?: boolean;
}

/** The name of the entry that stands for what a full or damaged list lacks. */
export const UNLISTED = 'unlisted';

export const HEALTHY: Condition = { health: 'healthy', problem: null };

/** Healthy token files pass through these states at a start or during a rotation. */
export const passingStates: ReadonlySet<string> = new Set([
  'unwritten',
  'unreloaded',
  'token_file_restart_waiting',
  'rollout_unfinished',
  'pods_updating',
  'jobs_running',
  'run_process_running',
]);

export function isUnhealthy({ health, isAccepted }: Pick<Dependent, 'health' | 'isAccepted'>): boolean {
  return health === 'failing' || (health === 'orphaned' && isAccepted !== true);
}

/** How operators name a dependent in commands. */
export function dependentId({ kind, name, host, pool }: Pick<Dependent, 'kind' | 'name' | 'host' | 'pool'>): string {
  if (kind === 'issuer') return 'issuer';
  if (host !== null) return `${host}/${name}`;
  return pool === null ? name : `pool:${pool}/${name}`;
}

/** Besides its id, operators can give a store's URI, `pool:POOL` or `pool:POOL/NAME`. */
export function isNamedBy(dependent: Dependent, text: string): boolean {
  const { uri, pool, name, kind } = dependent;
  // Retiring the services of a pool is routine, and must not take a store or issuer along.
  const groups = pool === null || kind !== 'service' ? [] : [`pool:${pool}`, `pool:${pool}/${name}`];
  return [dependentId(dependent), uri, ...groups].includes(text);
}

export function evaluateTokenFile(problem: string | null, cause: string | undefined): Condition {
  if (problem === null) return HEALTHY;
  return { health: passingStates.has(problem) ? 'pending' : 'failing', problem, ...(cause && { cause }) };
}

/** `probe` must be of the host's current assignment, which is `wanted`. */
export function evaluateService(
  { probe, problem, file }: { readonly probe: Probe | null; readonly problem: string | null; readonly file: Condition },
  wanted: { readonly send: number | null; readonly accept: readonly number[] },
): Condition {
  if (file.health === 'failing') return file;
  if (problem !== null) return { health: 'failing', problem };
  if (probe === null) return { health: 'pending', problem: 'service_not_probed' };
  if (!probe.randomRefused) return { health: 'failing', problem: 'any_token_accepted' };
  // A new version that no caller sends yet only blocks its rotation.
  if (probe.refuses.some((version) => version === wanted.send))
    return { health: 'failing', problem: 'version_rejected' };
  const acceptsRetired = file.health === 'healthy' && probe.accepts.some((one) => !wanted.accept.includes(one));
  return acceptsRetired ? { health: 'failing', problem: 'version_accepted' } : file;
}
