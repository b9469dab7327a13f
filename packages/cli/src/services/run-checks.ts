/** Has the agent run the check commands of this host once, for `rollcall service check`. */
import type { AgentProbeAnswer, ServiceStatus } from '@rollcall/protocol';
import { loadAgent } from '../optional-package.ts';
import type { Context } from '../verb.ts';
import { problemOf, type ServiceCheck } from './evaluate-service.ts';

type Probed = NonNullable<AgentProbeAnswer['services']>[number];

/** A restarted program must stay up for 30 seconds. */
const LOAD_MS = 45_000;

/** Returns the checks that `name` selects, by their own name or that of their unit. Without a name, it returns all. */
export function selectChecks(services: readonly ServiceStatus[] = [], name?: string): ServiceStatus[] {
  const isNamed = (one: ServiceStatus): boolean =>
    name === undefined || one.name === name || [name, `${name}.service`].includes(one.check?.unit ?? '');
  return services.filter((one) => one.check !== undefined && isNamed(one));
}

/** Unlike a probe, a check is not repeated until it passes, because each failure may count as a failed login. */
export async function runChecks(
  { io }: Context,
  stateDir: string,
  checks: readonly ServiceStatus[],
): Promise<ServiceCheck[]> {
  const agent = await loadAgent(io);
  const { tokens = [] } = await agent.readAgentStatus(stateDir);
  const results: ServiceCheck[] = [];
  for (const service of checks) {
    const probe = async (): Promise<Probed | undefined> =>
      (await agent.probeAgent(stateDir, service.name)).services?.[0];
    const endMs = io.clock.monotonic() + LOAD_MS;
    let probed = await probe();
    // The agent sends nothing while the program is still loading a new version.
    while (probed?.problem === 'token_file_missing' && io.clock.monotonic() < endMs)
      probed = await io.clock.sleep(1_000).then(probe);
    results.push(evaluateCheck(service, probed, tokens.find(({ secret }) => secret === service.secret)?.accepts ?? []));
  }
  return results;
}

function evaluateCheck(
  { name, secret, url, check, reports }: ServiceStatus,
  probed: Probed | undefined,
  accepted: readonly number[],
): ServiceCheck {
  const [probe] = probed?.probes ?? [];
  const code = probed === undefined ? 'service_probe_unanswered' : probed.problem;
  const isHealthOnly = check?.coverage === 'health';
  const isKnown = probe !== undefined && !isHealthOnly;
  return {
    ...{ name, secret, path: check?.unit ?? name, url },
    ok: code === null,
    hasToken: code !== 'token_file_missing' && code !== 'service_paused',
    acceptsToken: isKnown ? probe.passed || accepted.every((version) => probe.accepts.includes(version)) : null,
    rejectsWrongToken: isKnown ? probe.randomRefused : null,
    reportsCallers: reports === true ? code !== 'usage_metric_unusable' : null,
    problem: code === null ? null : problemOf(code, probed?.detail),
    warnings: isHealthOnly ? ['The check also succeeds with a wrong value, so it cannot verify a version.'] : [],
  };
}
