/** Has the agent probe services until they are ready, because reloads and access logs take a moment. */
import { RollcallError } from '@rollcall/core/errors';
import { type AgentProbeAnswer, type AgentStatusAnswer, isIdentity, type TokenFileStatus } from '@rollcall/protocol';
import { loadAgent } from '../optional-package.ts';
import type { Context } from '../verb.ts';
import { evaluateService, type ServiceCheck } from './evaluate-service.ts';
import { readStatus } from './local-agent.ts';

const POLL_MS = 200;
/** Longer than the agent needs to find a probe in an access log. A new probe starts that count again. */
const PROBE_AGAIN_MS = 2_500;

export interface Checked {
  readonly check: ServiceCheck;
  /** The program can read its tokens, even if it has not loaded them. */
  readonly isWritten: boolean;
}

export function sharedTokenFiles({ tokenFiles = [] }: AgentStatusAnswer): TokenFileStatus[] {
  return tokenFiles.filter(({ secret }) => !isIdentity(secret));
}

function selectByName(status: AgentStatusAnswer, name: string | undefined): TokenFileStatus[] {
  return sharedTokenFiles(status).filter((file) => file.name === (name ?? file.name));
}

/** Returns the token file with this name. Failing that, it returns the managed files with this path or unit. Without a name, it returns all. */
export function selectTokenFiles(status: AgentStatusAnswer, name: string | undefined): TokenFileStatus[] {
  const named = selectByName(status, name);
  if (named.length > 0) return named;
  return sharedTokenFiles(status).filter(
    ({ path, inPlace, units = [] }) =>
      inPlace && [path, ...units].some((one) => one === name || one === `${name}.service`),
  );
}

/** Without a name, checks every service. Resolves to the last result when the time is up. */
export async function checkServices(
  { io }: Context,
  stateDir: string,
  wanted: {
    readonly name: string | undefined;
    /** Finds the files for `name`. By default, only a token file of that name counts. */
    readonly select?: typeof selectTokenFiles;
    readonly timeoutMs: number;
    readonly until: (checked: Checked) => boolean;
  },
): Promise<Checked[]> {
  const agent = await loadAgent(io);
  const endMs = io.clock.monotonic() + wanted.timeoutMs;
  let probeAtMs = Number.NEGATIVE_INFINITY;
  const answers = new Map<string, AgentProbeAnswer>();
  for (;;) {
    const status = await readStatus({ io }, stateDir);
    const files = (wanted.select ?? selectByName)(status, wanted.name);
    if (files.length === 0) {
      const services = new Set(sharedTokenFiles(status).map(({ name, path, inPlace }) => (inPlace ? path : name)));
      throw new RollcallError('service_unknown', { services: [...services] });
    }
    const checked = files.map((file) => ({
      check: evaluateService(file, status, answers.get(file.name)),
      isWritten: file.version !== null && (file.state === 'reloaded' || file.state === 'unreloaded'),
    }));
    const nowMs = io.clock.monotonic();
    const isDue = (one: Checked): boolean =>
      !answers.has(one.check.name) || (!wanted.until(one) && nowMs >= probeAtMs && nowMs < endMs);
    const due = checked.filter((one) => one.check.url !== null && isDue(one));
    // One at a time, because many probes at once delay the agent's work on token files.
    for (const { check } of due) answers.set(check.name, await agent.probeAgent(stateDir, check.name));
    // Even a short timeout leaves a service that has been reporting the time to report this probe.
    const isReportDue = checked.some(
      ({ check }) =>
        check.reportsCallers === false && status.services?.some(({ name, reports }) => name === check.name && reports),
    );
    if (due.length > 0) probeAtMs = io.clock.monotonic() + PROBE_AGAIN_MS;
    else if ((checked.every(wanted.until) || nowMs >= endMs) && !(isReportDue && nowMs < probeAtMs)) return checked;
    else await io.clock.sleep(POLL_MS);
  }
}
