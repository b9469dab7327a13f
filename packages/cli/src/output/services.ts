/** Formats an agent's services for `agent status` and `agent probe`. */
import { printable } from '@rollcall/core/wording';
import type { AgentProbeAnswer, AgentStatusAnswer, ServiceStatus } from '@rollcall/protocol';
import { warningsOf } from '../services/evaluate-service.ts';
import type { View } from './page.ts';
import { type Cell, formatTable } from './table.ts';

export function serviceFields(
  { services = [], lastAnswerAt }: AgentStatusAnswer,
  view: View,
): readonly [string, Cell][] {
  const fields = services.flatMap((service): [string, Cell][] => [
    ['service', serviceCell(service, lastAnswerAt !== null, view)],
    ...warningsOf(service).map((text): [string, Cell] => ['', `Warning: ${text}`]),
    ...detailLines(service.detail, service.problem === 'socket_directory_unsafe' ? 'Socket' : 'Probe').map(
      (line): [string, Cell] => ['', line],
    ),
  ]);
  return services.some(({ passed }) => passed === false) ? [...fields, ['', RECHECK]] : fields;
}

const RECHECK = 'This status changes after the agent’s next probe. To test a fix now, run `rollcall agent probe`.';

function serviceCell(
  { name, secret, url, passed, reports, problem, check, frontOf }: ServiceStatus,
  hasHeardFromHub: boolean,
  { style }: View,
): Cell {
  const tokens = describeProbe(passed, hasHeardFromHub);
  if (check !== undefined) {
    const result = check.coverage === 'health' && passed ? 'passes its health check' : tokens;
    const text = `${printable(name)}: ${secret}, ${result}${problem === null ? '' : ` (${problem})`}`;
    return { text, paint: problem !== null ? style.bad : passed ? style.good : style.warn };
  }
  const usage = reports === null ? 'no usage yet' : reports ? 'reports its callers' : 'does NOT report its callers';
  const suffix = problem === null ? '' : ` (${problem})`;
  const text = `${printable(name)}: ${secret}, ${tokens}, ${usage}, at ${printable(frontOf ? `the front of ${frontOf}` : url)}${suffix}`;
  if (problem !== null) return { text, paint: style.bad };
  return hasHeardFromHub && passed === true && reports === true
    ? { text, paint: style.good }
    : { text, paint: style.warn };
}

/** A probe compares the service with the agent's state. Only the hub knows whether that state is right. */
function describeProbe(passed: boolean | null, hasHeardFromHub: boolean): string {
  if (passed === null) return 'not probed yet';
  if (hasHeardFromHub) return passed ? 'accepts the right tokens' : 'accepts the WRONG tokens';
  return `${passed ? 'matches' : 'differs from'} the agent's unconfirmed state`;
}

export function formatServiceProbes(
  { name, url, probes, problem, detail }: NonNullable<AgentProbeAnswer['services']>[number],
  view: View,
): string[] {
  const place = `${printable(url)}, service ${printable(name)}`;
  const lines =
    problem === null ? formatProbesOf(place, probes, view) : [`No response from ${place}: ${printable(problem)}`];
  return [...lines, ...detailLines(detail)];
}

function detailLines(detail: string | undefined, about = 'Probe'): string[] {
  return detail === undefined ? [] : [`${about}: ${printable(detail)}.`];
}

export function formatProbesOf(place: string, probes: AgentProbeAnswer['probes'], view: View): string[] {
  if (probes.length === 0) return [`Nothing to probe at ${place}: this host has no shared token.`];
  const { style } = view;
  const rows = probes.map(({ secret, revision, accepts, refuses, randomRefused, passed }) => ({
    cells: [
      secret,
      String(revision),
      accepts.join(', ') || 'none',
      refuses.join(', ') || 'none',
      randomRefused ? 'rejected' : { text: 'ACCEPTED', paint: style.bad },
      passed ? { text: 'passed', paint: style.good } : { text: 'FAILED', paint: style.bad },
    ],
  }));
  return [`Probed ${place}:`, ...formatTable(probeColumns, rows, view.width)];
}

const probeColumns = [
  { title: 'SECRET', elastic: 12 },
  { title: 'REVISION', align: 'right' },
  { title: 'ACCEPTS' },
  { title: 'REJECTS' },
  { title: 'RANDOM TOKEN' },
  { title: 'RESULT' },
] as const;
