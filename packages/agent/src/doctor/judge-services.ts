/** Findings of `rollcall doctor` about services, from the status of the running agent. */
import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import { type Finding, type ServiceStatus, shellWord } from '@rollcall/protocol';
import type { ObservedAgent } from './observed-agent.ts';

export function judgeServices({ directory, running }: ObservedAgent): Finding[] {
  return (running?.services ?? []).flatMap((service) => {
    const { name, url, problem } = service;
    if (problem === null) return [];
    const { text = problem, hint = '' } = Object.hasOwn(errorTable, problem) ? errorTable[problem as ErrorCode] : {};
    const remedy = remedies[problem]?.(service) ?? `rollcall agent status --state ${shellWord(directory)}`;
    return [{ code: problem, about: url, text: `${text} ${hint} (service ${name})`, remedy }];
  });
}

/** The first command to try for each problem. */
const remedies: Readonly<Record<string, (service: ServiceStatus) => string>> = {
  service_unreachable: ({ url }) => `curl -i ${shellWord(url)}`,
  service_timeout: ({ url }) => `curl -i ${shellWord(url)}`,
  service_user_untrusted: () => 'ss -ltnpe',
  verifier_answer_unusable: ({ url }) => `curl -i ${shellWord(url)}`,
};
