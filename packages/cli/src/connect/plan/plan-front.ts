/** Works out the front that --listen or --hold gives a unit, or why there can be none. Changes nothing. */

import { isJob, needsRestart, parseProperties, withSliceFilters } from '@rollcall/core/internal/units';
import { type FrontPlan, readLocalRanges } from '@rollcall/run/internal/fronts';
import { readSecrets, readTimeout } from '../../run/read-options.ts';
import { readHold, readProxy } from '../../run/read-ports.ts';
import type { AgentSetup } from '../../services/local-agent.ts';
import type { Context } from '../../verb.ts';
import { isInPlace } from '../find/front-state.ts';
import { readProperties } from '../find/unit-properties.ts';
import { configOf } from '../records/connection.ts';
import type { FrontChange } from '../records/front-files.ts';
import { namesOf, readFront } from '../records/front-files.ts';
import { findPortObstacle, findUnitObstacle, routesOf, type WantedPort } from './evaluate-ports.ts';
import type { UnitSurvey } from './plan-places.ts';
import type { PlainPlan } from './plan-plain.ts';
import { withServerTls } from './plan-server-tls.ts';
import { assertNameFree, withDefaults } from './wrapper/run-options.ts';

/** Stands for the address of a moved port, which a front beside the program does not have. */
const NO_MOVE = ['{port}'];

/** Resolves to the reason if the ports cannot be diverted. */
export async function planFront(
  context: Context,
  setup: AgentSetup,
  survey: UnitSurvey,
): Promise<FrontChange | string> {
  const { machine } = context.io;
  const { id, properties } = survey.unit;
  const { tlsKey, ...options } = withDefaults(survey);
  const proxy = readProxy(options, NO_MOVE);
  const { ports = [], holdLimit = 0, holdTimeoutMs = 0 } = proxy ?? readHold(options, NO_MOVE) ?? {};
  const from = await readFront(context, setup, id);
  const numbers = (all: readonly { port: number }[]): string => [...new Set(all.map(({ port }) => port))].join();
  // A command that is repeated while the server is stopped keeps the addresses that it had.
  const isKnown = from && !needsRestart(properties) && numbers(from.ports) === numbers(ports.map((one) => one.listen));
  const found: WantedPort[] = [];
  for (const port of isKnown || isJob(properties) ? [] : ports)
    found.push({
      ...port,
      listeners: await machine.inspectPort(
        properties['ControlGroup'] ?? '',
        port.listen.port,
        properties['ContainerPID'],
      ),
    });
  const ofFront = from && {
    properties: await readProperties(context, from.front),
    localRanges: await readLocalRanges(),
  };
  const server = await withSliceFilters(properties, async (slice) =>
    parseProperties(await machine.systemctl(['show'], slice)),
  );
  const obstacle = isKnown
    ? undefined
    : (findUnitObstacle(server, ofFront) ?? found.map(findPortObstacle).find(Boolean));
  if (obstacle !== undefined) return obstacle;
  const failure = from === undefined ? await machine.tryDiversion() : undefined;
  if (failure !== undefined) return `this host cannot divert a port (${failure.cause})`;

  const [first] = readSecrets(options);
  const wanted = first?.service && { ...first, variable: undefined };
  const path = `${setup.home}/tokens/${wanted?.service?.name}`;
  if (wanted?.service && from?.check?.path !== path) await assertNameFree(context, setup, wanted.service.name);
  const { ports: own, routes } = isKnown ? from : routesOf(found, proxy !== undefined && !proxy.sharesPort);
  const to: FrontPlan = {
    ...{
      format: 1,
      ...namesOf(id),
      ports: own.map((port) => ({ ...port, tls: undefined })),
      routes,
      holdLimit,
      holdTimeoutMs,
    },
    // The limit of a drain command can be hours, for which the front must not hold requests.
    drainTimeoutMs: readTimeout(
      '--drain-timeout',
      survey.options.drain === undefined ? options.drainTimeout : undefined,
    ),
    startTimeoutMs: readTimeout('--start-timeout', options.startTimeout),
    ...(survey.options.onDemand && { isOnDemand: true }),
    check: proxy &&
      wanted && {
        ...{ secret: wanted.secret, path, places: proxy.places, sharesPort: proxy.sharesPort },
        ...{ exemptPaths: proxy.exemptPaths, trustedProxies: proxy.trustedProxies },
      },
  };
  // A stopped server cannot show that it has TLS.
  const keyFile = tlsKey ?? (isKnown && proxy ? from.tlsKey : undefined);
  return { from, to: keyFile === undefined ? to : await withServerTls(context, survey, { from, to }, keyFile), wanted };
}

/** Leaves a front out of the plan if it already runs as wanted. */
export async function withoutRunningFront<Plan extends Pick<PlainPlan, 'from' | 'front'>>(plan: Plan): Promise<Plan> {
  const { from, front } = plan;
  const isKept = front !== undefined && from?.isWrapped === false && (await isInPlace(front, configOf(from)));
  return isKept ? { ...plan, front: undefined } : plan;
}
