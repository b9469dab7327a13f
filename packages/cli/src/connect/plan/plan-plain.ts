/**
 * Plans the connection of a "plain" unit, which means one without a wrapper (`rollcall run`). The agent updates the
 * unit's files and restarts it in each rotation. The unit may have a front, a proxy that holds its requests during a
 * restart. Nothing here changes a file.
 */

import { RollcallError } from '@rollcall/core/errors';
import { isJob, needsRestart } from '@rollcall/core/internal/units';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { readKeyCommands, readSecrets, readService, readTimeout } from '../../run/read-options.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import { usageError } from '../../usage-error.ts';
import { assertValid, type Connection, configOf, findKept, plainConnection } from '../records/connection.ts';
import type { FrontChange } from '../records/front-files.ts';
import { serviceNameOf } from '../records/unit-names.ts';
import type { ListLine } from './list-lines.ts';
import type { UnitSurvey } from './plan-places.ts';

export interface PlainPlan extends UnitSurvey {
  readonly kind: 'plain';
  /** The lines to add to the unit's environment files, for lists of keys. */
  readonly lines: readonly ListLine[];
  /** The unit's new connection, with the drop-in for the agent's configuration. */
  readonly to: Connection;
  readonly startTimeoutMs: number;
  /** The front to start or change, for a command with `--listen` or `--hold`. */
  readonly front: FrontChange | undefined;
  /** The new files that the program reads itself. The restart observes whether it opens them. */
  readonly watched: readonly string[];
  /** Why connecting restarts the unit, or `undefined` if it does not. */
  readonly restart: string | undefined;
  /** The restart can be skipped if the front's probe shows that the server has loaded the token. */
  readonly mayProbe: boolean;
  /** A newly connected file has changed since the unit started, or is about to change. */
  readonly isStale: boolean;
  /** The names of the processes that a restart kills besides the main one. */
  readonly killedChildren?: readonly string[];
  /** The running units that systemd restarts together with this one. */
  readonly tiedUnits?: readonly string[];
}

/** What a plan needs beyond the survey. */
interface Circumstances {
  /** The files that have changed since the unit started. */
  readonly edited?: readonly string[];
  readonly lines?: readonly ListLine[];
  readonly front?: FrontChange | undefined;
}

/**
 * Returns the plan for the unit. Throws `unit_secret_missing` if none of its files contains a secret,
 * `unit_needs_wrapper` if removing its wrapper would lose a secret, `unit_unsupported` if systemd refuses to restart it
 * manually, and `usage` for flags that do not fit.
 */
export function planPlain(
  setup: AgentSetup,
  survey: UnitSurvey,
  { edited = [], lines = [], front }: Circumstances,
): PlainPlan {
  const { unit, from, files, connections, options } = survey;
  const secrets = [...new Set(files.flatMap((file) => file.secrets))].sort();
  if (secrets.length === 0) throw new RollcallError('unit_secret_missing');
  const lost = from?.isWrapped ? from.secrets.find((secret) => !secrets.includes(secret)) : undefined;
  if (lost !== undefined) {
    const hint =
      'Put the secret into an EnvironmentFile of the unit, or specify the file from which its program reads it.';
    throw new RollcallError('unit_needs_wrapper', { reason: `no file of the unit contains ${lost}`, hint });
  }
  const refusal = ['RefuseManualStart', 'RefuseManualStop'].find((key) => unit.properties[key] === 'yes');
  if (refusal !== undefined && !isJob(unit.properties)) {
    const hint =
      'Connect its file with --reload-unit, or with --restart-unit and a unit that is allowed to restart it.';
    throw new RollcallError('unit_unsupported', { reason: `it has ${refusal}=yes`, hint });
  }
  const { name = serviceNameOf(unit), maxUnavailable, startTimeout, reencrypt, verify } = options;
  if (isJob(unit.properties) && options.restart) throw usageError(`${unit.id} is a job`, 'Leave out --restart.');
  // Validate the flags as `rollcall run` would. The three calls below only throw, and their results are not needed.
  const checked = { ...options, secret: secrets, ...(!isJob(unit.properties) && { name, restart: true }) };
  readSecrets(checked);
  readService(checked, '');
  readKeyCommands(checked);
  const startTimeoutMs = readTimeout('--start-timeout', startTimeout);
  const paths = files.map(({ path }) => path).sort();
  const earlier = from?.isWrapped === false ? configOf(from) : undefined;
  const [frontUnit, onDemand] = front ? [front.to.front, front.to.isOnDemand] : [earlier?.front, earlier?.onDemand];
  const config: UnitConfig = {
    ...{ unit: unit.id, name, files: paths },
    ...(survey.reloadedFiles?.some((path) => paths.includes(path)) && { secrets }),
    ...(maxUnavailable && { maxUnavailable }),
    ...(startTimeout && { startTimeoutMs }),
    ...planDrain(survey),
    ...(reencrypt && verify && { reencrypt, verify }),
    ...(frontUnit && { front: frontUnit }),
    ...(onDemand && { onDemand }),
  };
  const to = plainConnection(setup, config, { secrets, keeps: findKept(setup, paths, connections) });
  assertValid(setup, to);
  const added = files.filter(({ path }) => !from?.needs.includes(path));
  const watched = added.flatMap(({ path, isLoaded }) => (isLoaded ? [] : path));
  const changed = [...edited, ...lines.map(({ path }) => path)];
  const stale = added.find(({ path, isCurrent }) => !isCurrent || changed.includes(path));
  const reasons = [
    from?.isWrapped && 'to start without its wrapper',
    stale && `to load ${stale.path}`,
    watched.length > 0 && `to verify that it reads ${watched.join(' and ')}`,
  ];
  // A new secondary (the server's second token) needs no restart here, unless lines are added. Its trial restarts the
  // unit anyway, and shows more than this restart would.
  const mayRestart = needsRestart(unit.properties) && (options.plannedSecondary === undefined || lines.length > 0);
  const restart = mayRestart ? reasons.find(Boolean) || undefined : undefined;
  const mayProbe = !stale && files.length === 1 && secrets.join() === front?.to.check?.secret;
  const isStale = stale !== undefined;
  return { ...survey, kind: 'plain', to, lines, startTimeoutMs, front, watched, restart, mayProbe, isStale };
}

/** Returns the settings for `--drain` and `--drain-timeout`. Throws `usage` for a job, which is never restarted. */
function planDrain({
  unit,
  options: { drain, drainTimeout },
}: UnitSurvey): Pick<UnitConfig, 'drain' | 'drainTimeoutMs'> {
  if (drain === undefined) return {};
  if (isJob(unit.properties))
    throw usageError(`${unit.id} is a job, so Rollcall never restarts it`, 'Leave out --drain.');
  return { drain, ...(drainTimeout && { drainTimeoutMs: readTimeout('--drain-timeout', drainTimeout) }) };
}
