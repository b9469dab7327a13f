/** Decides from the agent's status and a probe whether a service is ready for a rotation. */

import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import { hintOf, type ReportedFile, subjectOfFile } from '@rollcall/core/internal/error-hints';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { subjectOfCause } from '@rollcall/core/internal/remedies';
import type { AgentProbeAnswer, AgentStatusAnswer, ServiceStatus, TokenFileStatus } from '@rollcall/protocol';

/** `null` means unknown, or that the question does not apply to a program that is not probed. */
export interface ServiceCheck {
  readonly name: string;
  readonly secret: string;
  readonly path: string;
  readonly url: string | null;
  /** `path` is a managed file, and `name` is generated. */
  readonly inPlace?: true;
  /** The unit for which a front checks the token. */
  readonly frontOf?: string;
  readonly ok: boolean;
  /** The token file is current, and no reload or restart of its program is due. */
  readonly hasToken: boolean;
  readonly acceptsToken: boolean | null;
  readonly rejectsWrongToken: boolean | null;
  readonly reportsCallers: boolean | null;
  readonly retiredInnerVersion?: number | undefined;
  readonly problem: Problem | null;
  /** Risks that do not stop a rotation. */
  readonly warnings: readonly string[];
}

export interface Problem {
  readonly code: string;
  readonly text: string;
  readonly hint: string;
}

export function evaluateService(
  file: TokenFileStatus,
  status: AgentStatusAnswer,
  answer: AgentProbeAnswer | undefined,
): ServiceCheck {
  const { name, secret, path } = file;
  const service = status.services?.find((one) => one.name === name);
  const probed = answer?.services?.find((one) => one.name === name);
  const probe = probed?.probes[0];
  const valid = status.tokens?.find((one) => one.secret === secret)?.accepts ?? [];
  // An earlier agent does not tell which probe its answer rests on.
  const reports = service?.reports === true && service.reportedLastProbe !== false;
  const fileProblem = problemOfFile(file, status);
  const problemOfService = (): Problem | null => {
    if (service === undefined) return null;
    if (probe === undefined) return problemOf(probed?.problem ?? 'service_probe_unanswered', probed?.detail, service);
    if (!probe.passed) return problemOf('service_probe_failed', probed?.detail);
    // The status is what the hub sees, and follows the agent's own probes.
    if (service.problem !== null) return problemOf(service.problem, service.detail, service);
    return reports ? null : problemOf('service_not_reporting', undefined, service);
  };
  const problem = fileProblem ?? problemOfService();
  return {
    name,
    secret,
    path,
    url: service?.url ?? null,
    ...(file.inPlace && { inPlace: true }),
    ...(service?.frontOf && { frontOf: service.frontOf }),
    ok: problem === null,
    retiredInnerVersion: service?.retiredInnerVersion,
    hasToken: fileProblem?.code !== 'token_file_missing' && hasCurrentToken(file),
    acceptsToken:
      probe === undefined ? null : valid.length > 0 && valid.every((version) => probe.accepts.includes(version)),
    rejectsWrongToken:
      probe === undefined ? null : probe.randomRefused && probe.accepts.every((version) => valid.includes(version)),
    // Only an accepted request can show up in a report.
    reportsCallers: probe === undefined || probe.accepts.length === 0 ? null : reports,
    problem,
    warnings: warningsOf(service),
  };
}

function hasCurrentToken({ state, current, problem }: TokenFileStatus): boolean {
  // The agent reports a unit's files as unloaded while its front has a fault, so that rotations wait.
  const isOfFront = state === 'unreloaded' && problem?.startsWith('front_') === true;
  return current !== false && (state === 'reloaded' || isOfFront);
}

/** Any port scanner can cause these, so they change no exit status. */
export function warningsOf(service: ServiceStatus | undefined): string[] {
  const { text, hint } = errorTable.run_others_refused;
  return service?.wrapper?.refusesOthers ? [`${text} ${hint}`] : [];
}

function problemOfFile(file: TokenFileStatus, { host, held, hubReachable }: AgentStatusAnswer): Problem | null {
  if (hubReachable && !Object.hasOwn(held, file.secret)) {
    const hint = `Check the name, or run this on the hub: ${citeCommand('secret assign', file.secret, host)}.`;
    return { code: 'token_file_missing', text: `This host has no token named ${file.secret}.`, hint };
  }
  if (file.problem !== null) return problemOf(file.problem, file.cause, file);
  const [crashed] = file.crashedUnits ?? [];
  if (crashed !== undefined) return problemOf('run_not_running', crashed, { ...file, units: [crashed] });
  return file.state === 'reloaded' && file.current !== false ? null : problemOf('token_file_missing');
}

/** Returns the text and the hint of an error code that the agent has reported. */
export function problemOf(code: string, detail?: string, about?: ReportedFile): Problem {
  // A newer agent may have more codes.
  const { text, hint } = Object.hasOwn(errorTable, code)
    ? {
        text: errorTable[code as ErrorCode].text,
        hint: hintOf(code as ErrorCode, {
          ...subjectOfCause({ code, place: detail }),
          ...(about && subjectOfFile(about)),
        }),
      }
    : { text: code, hint: 'See `rollcall agent status`.' };
  return {
    code,
    text: detail === undefined ? text : `${text.replace(/\.$/, '')}: ${detail}.`,
    hint,
  };
}
