/** Findings of `rollcall doctor` about services and their check ports. */
import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import { type Finding, type ServiceStatus, shellWord } from '@rollcall/protocol';
import type { ObservedAgent } from './observed-agent.ts';

export function judgeServices({ directory, running, unsafeSockets = [] }: ObservedAgent): Finding[] {
  const code = 'socket_directory_unsafe';
  const unsafe = unsafeSockets.map(({ socket, directory, fix }) => ({
    code,
    about: socket,
    text: `${errorTable[code].text} (because of ${directory})`,
    remedy: fix,
  }));
  const reported = (running?.services ?? []).flatMap((service) => {
    const { name, url, problem } = service;
    if (problem === null || (problem === code && unsafe.length > 0)) return [];
    const { text = problem, hint = '' } = Object.hasOwn(errorTable, problem) ? errorTable[problem as ErrorCode] : {};
    const remedy = remedies[problem]?.(service) ?? `rollcall agent status --state ${shellWord(directory)}`;
    return [{ code: problem, about: url, text: `${text} ${hint} (service ${name})`, remedy }];
  });
  return [...unsafe, ...reported];
}

export function judgeCheckPorts({ unprivilegedPorts = [] }: ObservedAgent): Finding[] {
  const { text, hint } = errorTable.check_port_unprivileged;
  return unprivilegedPorts.map(({ name, listen }) => ({
    code: 'check_port_unprivileged',
    about: listen,
    text: `${text} ${hint} (token file ${name})`,
    remedy: 'sysctl net.ipv4.ip_unprivileged_port_start  # ports below this number are privileged',
  }));
}

/** The first command to try for each problem. */
const remedies: Readonly<Record<string, (service: ServiceStatus) => string>> = {
  service_unreachable: ({ url }) => `curl -i ${shellWord(url)}`,
  service_timeout: ({ url }) => `curl -i ${shellWord(url)}`,
  check_port_not_held: () => 'ss -ltnpe',
  service_user_untrusted: () => 'ss -ltnpe',
  verifier_answer_unusable: ({ url }) => `curl -i ${shellWord(url)}`,
};
