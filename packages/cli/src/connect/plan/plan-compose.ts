/**
 * Plans the connection of a Docker Compose service, without changing anything. To give the service a new secret, a
 * rotation restarts or recreates its container. The plan therefore refuses a service that Compose would not recreate as
 * it runs now, and lists the data inside the container that recreating it would discard.
 */

import type { Target as ComposeTarget, ServerCopy, ServiceFile } from '@rollcall/agent/internal/compose';
import { RollcallError } from '@rollcall/core/errors';
import { namesHash } from '@rollcall/core/internal/managed-files';
import { type Container, countReplicas } from '@rollcall/core/internal/units';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import type { FoundService } from '../find/compose/find-service.ts';
import { assertValid, configOf, plainConnection } from '../records/connection.ts';
import type { FrontChange } from '../records/front-files.ts';
import { planFront } from './plan-front.ts';
import { planPlaces, type UnitSurvey } from './plan-places.ts';
import { type PlainPlan, planPlain } from './plan-plain.ts';

export interface ComposePlan extends Omit<PlainPlan, 'kind'> {
  readonly kind: 'compose';
  /** The paths inside the container that recreating it would discard, and that the operator has not agreed to yet. */
  readonly losses: readonly string[];
  /** The service's Compose settings contain a secret, so the container must be recreated, not only restarted. */
  readonly isRecreated: boolean;
  /** The container's settings or one of its files lack the current version of a secret. */
  readonly isBehind: boolean;
  readonly containers: readonly Container[];
  /** Copies of its secrets in variables that a database reads only at its first start. Omits connected databases. */
  readonly serverCopies: readonly ServerCopy[];
}

/** The maximum length of the list `discards` in the agent's configuration. */
const MAX_DISCARDS = 64;

/**
 * Returns the plan for the service. Throws an error whose code begins with `compose_` if a rotation could not recreate
 * the service as it is.
 */
export async function planCompose(context: Context, setup: AgentSetup, found: FoundService): Promise<ComposePlan> {
  const { findObstacle, listLayerData, readService } = await import('@rollcall/agent/internal/compose');
  const target = found.service;
  const survey = await planPlaces(context, setup, found);
  const plain = planPlain(setup, survey, { front: await planOwnFront(context, setup, survey, target) });

  const files = await listServiceFiles(survey);
  const reading = await readService(target, files);
  if ('problem' in reading) throw new RollcallError(reading.problem, { cause: reading.cause });
  const obstacle = await findObstacle(target, files, reading);
  if (obstacle !== undefined) {
    const hint = `Undo the change, or deploy it: \`docker compose up -d --force-recreate ${target.service}\`. If a value comes from a shell variable, move it to the file .env.`;
    throw new RollcallError(obstacle.problem, {
      cause: obstacle.cause,
      ...(obstacle.problem === 'compose_differs' && { hint }),
    });
  }
  const agreed = (survey.from && configOf(survey.from).discards) ?? [];
  const losses = await listLayerData(target, reading, agreed, MAX_DISCARDS + 1 - agreed.length);
  const discards = [...agreed, ...losses].sort();
  if (discards.length > MAX_DISCARDS)
    throw new RollcallError('compose_data_at_risk', {
      cause: `it contains ${losses.slice(0, 3).join(', ')}, and many more`,
      hint: 'Move the data to a volume.',
    });
  const config = { ...configOf(plain.to), secrets: plain.to.secrets, ...(discards.length > 0 && { discards }) };
  const to = plainConnection(setup, config, plain.to);
  assertValid(setup, to);
  const isBehind = reading.outdated.length > 0 || survey.files.some(({ isCurrent }) => !isCurrent);
  // Plan no restart now, because it could coincide with that of another instance. The agent restarts the service later,
  // in a restart slot from the hub.
  const withoutRestart = { restart: undefined, isStale: false, watched: [] };
  const about = { containers: target.containers, serverCopies: await listUnmanagedCopies(found, files) };
  return {
    ...plain,
    ...withoutRestart,
    ...about,
    kind: 'compose',
    to,
    losses,
    isRecreated: reading.project !== undefined,
    isBehind,
  };
}

async function listUnmanagedCopies(
  { service, connections }: FoundService,
  files: readonly ServiceFile[],
): Promise<ServerCopy[]> {
  const { listServerCopies } = await import('@rollcall/agent/internal/compose');
  return (await listServerCopies(service.project, files)).filter(
    ({ unit, secret }) => !connections.some((one) => one.unit === unit && one.secrets.includes(secret)),
  );
}

/**
 * Plans the token-checking proxy for `--listen`, if given. Throws `compose_unusable` if the service cannot have one.
 */
async function planOwnFront(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey,
  { containers }: ComposeTarget,
): Promise<FrontChange | undefined> {
  if (survey.options.listen === undefined) return undefined;
  const front = countReplicas(containers) > 1 ? 'it has several containers' : await planFront(context, setup, survey);
  if (typeof front === 'string')
    throw new RollcallError('compose_unusable', {
      cause: `it cannot use a front, because ${front}`,
      hint: 'Remove that cause, or leave out --listen.',
    });
  return front;
}

async function listServiceFiles({ files, held }: UnitSurvey): Promise<ServiceFile[]> {
  const { valuesOf } = await import('@rollcall/agent/internal/compose');
  return files.flatMap(({ path, secrets, copies }) =>
    held
      .filter(({ secret }) => secrets.includes(secret))
      .map(({ secret, assignment }) => ({
        ...{ name: `${path} ${secret}`, path, secret, values: valuesOf(assignment) },
        hasHash: copies.some((copy) => copy.secret === secret && namesHash(copy.name)),
      })),
  );
}

/**
 * Returns `compose_data_at_risk` if rotations would discard container data without the operator's consent, and
 * otherwise `undefined`. The caller throws it unless an operator has seen the plan.
 */
export function findDataRisk({ losses, options }: ComposePlan): RollcallError | undefined {
  if (losses.length === 0 || options.discardContainerData) return undefined;
  return new RollcallError('compose_data_at_risk', {
    cause: `it contains ${losses.join(', ')}`,
    hint: 'Move the data to a volume. If you can afford to lose it, repeat the command with --discard-container-data.',
  });
}
