/** Works out what connecting a unit without a wrapper changes, and changes nothing. */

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
  /** What its environment files gain. */
  readonly lines: readonly ListLine[];
  readonly to: Connection;
  readonly startTimeoutMs: number;
  /** Set if the command has --listen or --hold. */
  readonly front: FrontChange | undefined;
  /** The files that the program must be seen to open. */
  readonly watched: readonly string[];
  /** Why the unit restarts now, if it does. */
  readonly restart: string | undefined;
  /** A probe of the front can show the same as that restart. */
  readonly mayProbe: boolean;
  /** A file has changed since the unit started. */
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
  // The proof of a secondary restarts the unit itself, and shows more than this restart would.
  const mayRestart = needsRestart(unit.properties) && (options.plannedSecondary === undefined || lines.length > 0);
  const restart = mayRestart ? reasons.find(Boolean) || undefined : undefined;
  const mayProbe = !stale && files.length === 1 && secrets.join() === front?.to.check?.secret;
  const isStale = stale !== undefined;
  return { ...survey, kind: 'plain', to, lines, startTimeoutMs, front, watched, restart, mayProbe, isStale };
}

function planDrain({
  unit,
  options: { drain, drainTimeout },
}: UnitSurvey): Pick<UnitConfig, 'drain' | 'drainTimeoutMs'> {
  if (drain === undefined) return {};
  if (isJob(unit.properties))
    throw usageError(`${unit.id} is a job, so Rollcall never restarts it`, 'Leave out --drain.');
  return { drain, ...(drainTimeout && { drainTimeoutMs: readTimeout('--drain-timeout', drainTimeout) }) };
}
