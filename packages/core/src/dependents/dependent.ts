/**
 * Defines a "dependent", which is a service, program, store or issuer that relies on a secret, and the rules that
 * derive its health from what agents report. The hub uses them to show operators what a secret affects and what is
 * broken.
 */
import type { Probe } from '../rotation/model/participant.ts';

/**
 * A service checks the secret in requests, a program sends it, a store (such as a secret manager) passes it on, and the
 * issuer creates its new versions.
 */
export type DependentKind = 'service' | 'program' | 'store' | 'issuer';

/**
 * `pending` resolves by itself. `unknown` means that there is no recent evidence, as on an offline host. `orphaned`
 * means that no agent is responsible for the dependent any more.
 */
export type Health = 'healthy' | 'pending' | 'failing' | 'unknown' | 'orphaned';

export interface Condition {
  readonly health: Health;
  /** A stable code for the problem, or `null` if healthy. */
  readonly problem: string | null;
  /** The host's own description of the problem. */
  readonly cause?: string;
}

export interface Dependent extends Condition {
  readonly secret: string;
  readonly kind: DependentKind;
  readonly name: string;
  /** `null` for a verifier URL, for `UNLISTED`, and if the record is damaged. */
  readonly host: string | null;
  readonly pool: string | null;
  /** For a managed file (one of the user's own files, in which the agent replaces the secret): its path. */
  readonly path?: string;
  /** For a store: its URI. */
  readonly uri?: string;
  /** Distinguishes stores that have the same URI. Absent if the agent cannot determine it. */
  readonly site?: string;
  readonly storeVersion?: string;
  /** Whether services read the tokens that they accept from this store. */
  readonly checksTokens?: boolean;
  /** The newest version that the dependent is proven to have. */
  readonly version?: number;
  /** When its health became `unknown` or `orphaned`. */
  readonly sinceMs?: number;
  /** How many dependents `UNLISTED` stands for. */
  readonly count?: number;
  /** Set for a vanished service that does not stop rotations, because of its pool's setting or an accepted risk. */
  readonly isAccepted?: boolean;
}

/** The name of the placeholder entry for the dependents that a full or damaged list omits. */
export const UNLISTED = 'unlisted';

export const HEALTHY: Condition = { health: 'healthy', problem: null };

/** The transient states that a healthy token file passes through at startup or during a rotation. */
export const passingStates: ReadonlySet<string> = new Set([
  'unwritten',
  'unreloaded',
  'token_file_restart_waiting',
  'rollout_unfinished',
  'pods_updating',
  'jobs_running',
  'run_process_running',
]);

/** Returns whether the dependent needs attention: it is failing, or it is orphaned and that has not been accepted. */
export function isUnhealthy({ health, isAccepted }: Pick<Dependent, 'health' | 'isAccepted'>): boolean {
  return health === 'failing' || (health === 'orphaned' && isAccepted !== true);
}

/** Returns the id by which operators refer to the dependent in commands, such as `HOST/NAME`. */
export function dependentId({ kind, name, host, pool }: Pick<Dependent, 'kind' | 'name' | 'host' | 'pool'>): string {
  if (kind === 'issuer') return 'issuer';
  if (host !== null) return `${host}/${name}`;
  return pool === null ? name : `pool:${pool}/${name}`;
}

/**
 * Returns whether an operator's `text` selects the dependent: by its id, by a store's URI, or, for a service, by
 * `pool:POOL` or `pool:POOL/NAME`.
 */
export function isNamedBy(dependent: Dependent, text: string): boolean {
  const { uri, pool, name, kind } = dependent;
  // Only services match as a group, because retiring the services of a pool is routine, and must not also retire a
  // store or issuer. A store without a host still matches `pool:POOL/NAME`, which is its own id, but never `pool:POOL`.
  const groups = pool === null || kind !== 'service' ? [] : [`pool:${pool}`, `pool:${pool}/${name}`];
  return [dependentId(dependent), uri, ...groups].includes(text);
}

/** Returns the health of a token file (where an agent writes the secret) from the problem that its agent reports. */
export function evaluateTokenFile(problem: string | null, cause: string | undefined): Condition {
  if (problem === null) return HEALTHY;
  return { health: passingStates.has(problem) ? 'pending' : 'failing', problem, ...(cause && { cause }) };
}

/**
 * Returns a service's health from its token file, its reported problem, and its latest probe (test requests that show
 * which versions it accepts). `wanted` contains the versions that the host should currently send and accept, and
 * `probe` must have been made for those versions.
 */
export function evaluateService(
  { probe, problem, file }: { readonly probe: Probe | null; readonly problem: string | null; readonly file: Condition },
  wanted: { readonly send: number | null; readonly accept: readonly number[] },
): Condition {
  if (file.health === 'failing') return file;
  if (problem !== null) return { health: 'failing', problem };
  if (probe === null) return { health: 'pending', problem: 'service_not_probed' };
  if (!probe.randomRefused) return { health: 'failing', problem: 'any_token_accepted' };
  // Only refusing the version that callers send is a failure. Refusing a new version just blocks its rotation.
  if (probe.refuses.some((version) => version === wanted.send))
    return { health: 'failing', problem: 'version_rejected' };
  const acceptsRetired = file.health === 'healthy' && probe.accepts.some((one) => !wanted.accept.includes(one));
  return acceptsRetired ? { health: 'failing', problem: 'version_accepted' } : file;
}
