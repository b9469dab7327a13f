/** Works out what connecting a Compose service changes, and refuses one that a rotation could not recreate as it is. */
import type { ServiceFile, Target } from '@rollcall/agent/internal/compose';
import { RollcallError } from '@rollcall/core/errors';
import { namesHash } from '@rollcall/core/internal/managed-files';
import { countReplicas } from '@rollcall/core/internal/units';
import type { FrontChange } from '../fronts/change-front.ts';
import type { AgentSetup } from '../services/local-agent.ts';
import { configOf, plainConnection } from '../units/drop-in.ts';
import { surveyUnit, type UnitRequest, type UnitSurvey } from '../units/plan-files.ts';
import { planFront } from '../units/plan-front.ts';
import { assertValid, type PlainPlan, planPlain } from '../units/plan-plain.ts';
import { readProperties, type Unit } from '../units/read-unit.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { findFilesOf } from './find-files.ts';

export interface ComposePlan extends PlainPlan {
  /** The data in its container that needs a new consent. */
  readonly losses: readonly string[];
  /** Its settings have a secret, so a restart is not enough. */
  readonly isRecreated: boolean;
  readonly isBehind: boolean;
}

type Options = UnitRequest['options'];

const NO_WRAPPER = 'The image stays as it is, so no flag of `rollcall run` can change how its program starts.';
const REFUSED: readonly (readonly [key: string, flag: string, hint: string])[] = [
  ['hold', '--hold', 'No connection outlasts its container. Put a load balancer before two instances.'],
  ['to', '--to', 'Leave it out. The server keeps its port.'],
  ['tlsCert', '--tls-cert', NO_WRAPPER],
  ['tlsKey', '--tls-key', NO_WRAPPER],
  ['tlsIdentity', '--tls-identity', NO_WRAPPER],
  ['reencrypt', '--reencrypt', 'Re-encrypt the data yourself, as docs/reference/key-gate.md describes.'],
  ['verify', '--verify', 'Re-encrypt the data yourself, as docs/reference/key-gate.md describes.'],
];
/** As many as the agent's settings take. */
const MAX_DISCARDS = 64;

const unusable = (cause: string, hint?: string): RollcallError =>
  new RollcallError('compose_unusable', { cause, ...(hint && { hint }) });

/** Changes nothing. */
export async function planCompose(
  context: Context,
  setup: AgentSetup,
  id: string,
  request: Omit<UnitRequest, 'unit'>,
): Promise<ComposePlan> {
  assertFlags(request.options);
  const { findObstacle, findTarget, listLayerData, readService } = await import('@rollcall/agent/internal/compose');
  const target = await findTarget(id).catch(() => {
    throw new RollcallError('compose_unknown', { hint: 'Start Docker. `docker ps` must work for root on this host.' });
  });
  if (target === undefined) throw new RollcallError('compose_unknown');
  if (target.containers.some(({ State }) => State.Status === 'running' && State.Health?.Status === 'unhealthy'))
    throw unusable('it fails its health check, which would be the proof of each restart', 'Repair it first.');
  const unit: Unit = {
    ...{ id, properties: await readProperties(context, id), overriddenBy: undefined },
    ...{ commands: [], variables: new Map(), settings: [], unitFiles: [], environmentFiles: [] },
  };
  const options = withOwnPorts(request.options, target);
  const survey = await surveyUnit(context, setup, { ...request, options, unit }, findFilesOf(target));
  const plain = planPlain(setup, survey, [], await planOwnFront(context, setup, survey, target));

  const files = await listServiceFiles(survey);
  const reading = await readService(target, files);
  if ('problem' in reading) throw new RollcallError(reading.problem, { cause: reading.cause });
  const obstacle = await findObstacle(target, files, reading);
  if (obstacle !== undefined) {
    const hint = `Undo the change, or deploy it: \`docker compose up -d --force-recreate ${target.service}\`. A variable of your shell must be in the file .env.`;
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
      cause: `it has ${losses.slice(0, 3).join(', ')}, and many more`,
      hint: 'Move the data to a volume.',
    });
  const config = { ...configOf(plain.to), secrets: plain.to.secrets, ...(discards.length > 0 && { discards }) };
  const to = plainConnection(setup, config, plain.to);
  assertValid(setup, to);
  const isBehind = reading.outdated.length > 0 || survey.files.some(({ isCurrent }) => !isCurrent);
  // The agent restarts it in its turn, where a restart now could meet that of another instance.
  const later = { restart: undefined, isStale: false, watched: [] };
  return { ...plain, ...later, to, losses, isRecreated: reading.project !== undefined, isBehind };
}

function assertFlags(options: Options): void {
  const [, flag, hint] = REFUSED.find(([key]) => key in options) ?? [];
  if (flag !== undefined) throw usageError(`${flag} is not for a Compose service`, hint);
  if (options.secret?.some((text) => text.includes('=')))
    throw usageError(
      '--secret VARIABLE=NAME is not for a Compose service',
      'Name only the secret. Rollcall finds its variables.',
    );
}

/** The front is in the container's network, so it has the port behind a published one. */
function withOwnPorts(options: Options, { containers: [{ NetworkSettings }] }: Target): Options {
  const published = Object.entries(NetworkSettings.Ports ?? {}).filter(([own]) => own.endsWith('/tcp'));
  const listen = options.listen?.map((text) => {
    const port = /(?:^|:)(\d+)$/.exec(text)?.[1];
    const [own] =
      published.find(([one]) => one === `${port}/tcp`) ??
      published.find(([, hosts]) => hosts?.some(({ HostPort }) => HostPort === port)) ??
      [];
    return port === undefined ? text : `:${own?.replace('/tcp', '') ?? port}`;
  });
  return listen ? { ...options, listen } : options;
}

async function planOwnFront(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey,
  { containers }: Target,
): Promise<FrontChange | undefined> {
  if (survey.options.listen === undefined) return undefined;
  const front = countReplicas(containers) > 1 ? 'it has several containers' : await planFront(context, setup, survey);
  if (typeof front === 'string')
    throw unusable(`it can have no front, because ${front}`, 'Remove that cause, or leave out --listen.');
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
