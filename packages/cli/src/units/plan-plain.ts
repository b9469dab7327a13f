/** Works out what connecting a unit without a wrapper changes, and changes nothing. */
import { RollcallError } from '@rollcall/core/errors';
import { isJob, needsRestart } from '@rollcall/core/internal/units';
import { readAgentConfig } from '@rollcall/protocol';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import type { FrontChange } from '../fronts/change-front.ts';
import { readKeyCommands, readSecrets, readService, readTimeout } from '../run/read-options.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import { usageError } from '../usage-error.ts';
import { type Connection, configOf, findKept, plainConnection } from './drop-in.ts';
import type { UnitSurvey } from './plan-files.ts';
import { serviceNameOf } from './read-unit.ts';

export interface PlainPlan extends UnitSurvey {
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
}

/** `changed` are the files that have changed since the unit started. */
export function planPlain(
  setup: AgentSetup,
  survey: UnitSurvey,
  changed: readonly string[],
  front?: FrontChange,
): PlainPlan {
  const { unit, from, files, connections, options } = survey;
  const secrets = [...new Set(files.flatMap((file) => file.secrets))].sort();
  if (secrets.length === 0) throw new RollcallError('unit_secret_missing');
  const lost = from?.isWrapped ? from.secrets.find((secret) => !secrets.includes(secret)) : undefined;
  if (lost !== undefined) {
    const hint =
      'Put the secret into an EnvironmentFile of the unit, or name the file from which its program reads it.';
    throw new RollcallError('unit_needs_wrapper', { reason: `no file of the unit has ${lost}`, hint });
  }
  const refusal = ['RefuseManualStart', 'RefuseManualStop'].find((key) => unit.properties[key] === 'yes');
  if (refusal !== undefined && !isJob(unit.properties)) {
    const hint = 'Connect its file with --reload-unit, or with the --restart-unit that may restart it.';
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
  const frontUnit = front?.to.front ?? (from?.isWrapped === false ? configOf(from).front : undefined);
  const config: UnitConfig = {
    ...{ unit: unit.id, name, files: paths },
    ...(maxUnavailable && { maxUnavailable }),
    ...(startTimeout && { startTimeoutMs }),
    ...(reencrypt && verify && { reencrypt, verify }),
    ...(frontUnit && { front: frontUnit }),
  };
  const to = plainConnection(setup, config, { secrets, keeps: findKept(setup, paths, connections) });
  assertValid(setup, to);
  const added = files.filter(({ path }) => !from?.needs.includes(path));
  const watched = added.flatMap(({ path, isLoaded }) => (isLoaded ? [] : path));
  const stale = added.find(({ path, isCurrent }) => !isCurrent || changed.includes(path));
  const reasons = [
    from?.isWrapped && 'to start without its wrapper',
    stale && `to load ${stale.path}`,
    watched.length > 0 && `to see that it reads ${watched.join(' and ')}`,
  ];
  const restart = needsRestart(unit.properties) ? reasons.find(Boolean) || undefined : undefined;
  const mayProbe = !stale && files.length === 1 && secrets.join() === front?.to.check?.secret;
  return { ...survey, to, startTimeoutMs, front, watched, restart, mayProbe, isStale: stale !== undefined };
}

/** Throws `config_invalid`, as the agent would. */
export function assertValid({ main, stateDir, dropIns }: AgentSetup, { path, text }: Connection): void {
  readAgentConfig(main, {}, { state: stateDir }, [
    ...dropIns.filter(({ file }) => file !== path),
    { file: path, text },
  ]);
}
