/**
 * Decides whether a service on this host is ready for a rotation, for `rollcall service check`. The inputs are the
 * agent's status, including the state of the service's token file (where the agent writes the secret), and a "probe":
 * test requests that show which versions of the token the service accepts.
 */

import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import { hintOf, type ReportedFile, subjectOfFile } from '@rollcall/core/internal/error-hints';
import { citeCommand } from '@rollcall/core/internal/fixes';
import { subjectOfCause } from '@rollcall/core/internal/remedies';
import type { AgentProbeAnswer, AgentStatusAnswer, ServiceStatus, TokenFileStatus } from '@rollcall/protocol';

/** The result for one service. A `null` answer is unknown, or does not apply because the program is not probed. */
export interface ServiceCheck {
  readonly name: string;
  readonly secret: string;
  readonly path: string;
  readonly url: string | null;
  /**
   * Set if `path` is one of the program's own files, in which the agent replaces the secret. `name` is then generated.
   */
  readonly inPlace?: true;
  /** Set if a front (Rollcall's proxy) checks the token on behalf of a unit. Contains that unit's name. */
  readonly frontOf?: string;
  readonly ok: boolean;
  /** Whether the token file is current, and its program does not need a reload or restart. */
  readonly hasToken: boolean;
  /** Whether the service accepts every version that is currently valid. */
  readonly acceptsToken: boolean | null;
  /** Whether the service rejects a random token, and every probed version that is not valid. */
  readonly rejectsWrongToken: boolean | null;
  /** Whether the service reports which versions its callers send. */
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

/**
 * Returns the result for the service of one token file. `answer` is the result of the probe, if one ran. Only the first
 * problem is reported, and a problem with the file comes before one with the service.
 */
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
  // Older agents do not say whether the service reported the latest probe, so only an explicit `false` counts.
  const reports = service?.reports === true && service.reportedLastProbe !== false;
  const fileProblem = problemOfFile(file, status);
  const problemOfService = (): Problem | null => {
    if (service === undefined) return null;
    if (probe === undefined) return problemOf(probed?.problem ?? 'service_probe_unanswered', probed?.detail, service);
    if (!probe.passed) return problemOf('service_probe_failed', probed?.detail);
    // The status reflects the agent's own periodic probes and is what the hub sees, so it counts even if this probe
    // passed.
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
  // While a unit's front has a fault, the agent reports the unit's files as not reloaded so that rotations wait. The
  // token is still current.
  const isOfFront = state === 'unreloaded' && problem?.startsWith('front_') === true;
  return current !== false && (state === 'reloaded' || isOfFront);
}

/**
 * Returns a warning if the service's proxy refuses requests with other credentials. Any port scanner can cause this, so
 * it does not affect the exit code.
 */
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

/**
 * Returns the text and hint for an error code that the agent reported, with `detail` appended to the text. `about`
 * supplies the names for the hint. An unknown code is used as its own text.
 */
export function problemOf(code: string, detail?: string, about?: ReportedFile): Problem {
  // A newer agent may report codes that this version does not know.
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
