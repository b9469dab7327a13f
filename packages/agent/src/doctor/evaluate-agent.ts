/**
 * Produces the findings of `rollcall doctor` for an agent. The input is an `ObservedAgent`: facts that were already
 * collected about the state directory, the hubs and the running agent. The functions here perform no I/O. Each finding
 * has a code, an explanation, and a `remedy`, which is a shell command that fixes or investigates the problem.
 */

import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import { hintOf, subjectOfFile } from '@rollcall/core/internal/error-hints';
import { limits } from '@rollcall/core/limits';
import { evaluatePrivacy, evaluateSpace, type Finding, type ServiceStatus, shellWord } from '@rollcall/protocol';
import { evaluatePlatforms } from '@rollcall/protocol/internal/platform-checks';
import { evaluateTokenFiles } from './evaluate-token-files.ts';
import type { GivenFile, ObservedAgent, ProbedHub } from './observed-agent.ts';

/**
 * Returns findings for unsafe socket directories, and for each service for which the running agent reports a problem.
 */
export function evaluateServices({ directory, running, unsafeSockets = [] }: ObservedAgent): Finding[] {
  const code = 'socket_directory_unsafe';
  const unsafe = unsafeSockets.map(({ socket, directory, fix }) => ({
    code,
    about: socket,
    text: `${errorTable[code].text} (because of ${directory})`,
    remedy: fix,
  }));
  const reported = (running?.services ?? []).flatMap((service) => {
    const { name, url, problem, detail, frontOf } = service;
    const isAlreadyListed = problem === code && unsafe.length > 0;
    if (problem === null || isAlreadyListed) return [];
    const isKnown = Object.hasOwn(errorTable, problem);
    const text = isKnown ? errorTable[problem as ErrorCode].text : problem;
    const hint = isKnown ? hintOf(problem as ErrorCode, { ...subjectOfFile(service), unit: frontOf }) : '';
    const remedy = remedies[problem]?.(service) ?? `rollcall agent status --state ${shellWord(directory)}`;
    const which = detail === undefined ? name : `${name}: ${detail}`;
    const finding = { code: problem, about: frontOf ?? url, text: `${text} ${hint} (service ${which})`, remedy };
    return [{ ...finding, ...(frontOf && { unit: frontOf }) }];
  });
  return [...unsafe, ...reported];
}

/**
 * Returns a finding for each check port that an unprivileged user could bind. A check port is where a service asks the
 * agent whether a caller's token is valid.
 */
export function evaluateCheckPorts({ unprivilegedPorts = [] }: ObservedAgent): Finding[] {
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

/** Returns all findings, in the order in which to fix them. If the state directory is missing, that is the only one. */
export function evaluateAgent(agent: ObservedAgent): Finding[] {
  if (agent.directoryInfo.state === 'absent') return [missingDirectory(agent)];
  return [
    ...evaluateDirectory(agent),
    ...evaluateSlots(agent),
    ...evaluateIdentity(agent),
    ...agent.given.flatMap((file) => evaluateGiven(agent, file)),
    ...evaluateHubs(agent),
    ...evaluateListener(agent),
    ...evaluateRunning(agent),
    ...evaluateTokenFiles(agent),
    ...evaluatePlatforms(agent.platforms ?? [], `rollcall doctor --state ${shellWord(agent.directory)}`),
    ...evaluateServices(agent),
    ...evaluateCheckPorts(agent),
    ...evaluateSpace(agent.directory, agent.freeBytes, limits.agentDiskFreeBytes),
  ];
}

function missingDirectory({ directory }: ObservedAgent): Finding {
  const remedy = `rollcall agent start --state ${shellWord(directory)} --join FILE`;
  return {
    code: 'state_missing',
    about: directory,
    text: 'The state directory does not exist, so this host has no identity yet.',
    remedy,
  };
}

/** Checks the state directory's owner, mode and writability, and that the path of its socket is short enough. */
function evaluateDirectory({
  directory,
  directoryInfo,
  directoryUnwritable,
  uid,
  socketPathBytes,
}: ObservedAgent): Finding[] {
  const word = shellWord(directory);
  const unwritable: Finding = {
    code: 'state_not_writable',
    about: directory,
    text: `The directory is not writable (${directoryUnwritable}), so the agent cannot store new secrets.`,
    remedy:
      directoryUnwritable === 'EROFS'
        ? `mount -o remount,rw "$(df --output=target ${word} | tail -1)"`
        : `chown -R ${uid} ${word}`,
  };
  const tooLong: Finding = {
    code: 'socket_path_too_long',
    about: directory,
    text: `The socket path is ${socketPathBytes} bytes long, but the limit is ${limits.unixSocketPathBytes}.`,
    remedy: `mv ${word} /var/lib/rollcall-agent`,
  };
  return [
    ...evaluatePrivacy(directoryInfo, {
      path: directory,
      uid,
      loose: 'state_loose_mode',
      foreign: 'state_wrong_owner',
    }),
    ...(directoryUnwritable === null ? [] : [unwritable]),
    ...(socketPathBytes > limits.unixSocketPathBytes ? [tooLong] : []),
  ];
}

/**
 * Checks the agent's redundant state files ("slots"). A `torn` file is damaged, and a `whole` file is intact. One
 * intact file is enough for the agent to start.
 */
function evaluateSlots({ directory, slots, uid, identity }: ObservedAgent): Finding[] {
  const privacy = slots.flatMap(({ path, info }) =>
    evaluatePrivacy(info, { path, uid, loose: 'slot_loose_mode', foreign: 'slot_wrong_owner' }),
  );
  const torn = slots.filter(({ content }) => content === 'torn');
  const newer = slots.filter(({ content }) => content === 'newer');
  const whole = slots.some(({ content }) => content === 'whole');
  const word = shellWord(directory);
  return [
    ...privacy,
    ...newer.map(({ path }) => ({
      code: 'state_too_new',
      about: path,
      text: 'A newer version of the agent wrote this file.',
      remedy: 'rollcall --version  # then install a newer package: docs/operations/upgrade.md',
    })),
    ...(torn.length > 0 && whole
      ? torn.map(({ path }) => ({
          code: 'slot_torn',
          about: path,
          text: 'This state file is damaged. The agent uses the other state file until its next write. Check the disk.',
          remedy: `dmesg --level=err,warn | tail; rollcall agent status --state ${word}`,
        }))
      : []),
    ...(torn.length > 0 && !whole && newer.length === 0
      ? [
          {
            code: 'state_torn',
            about: directory,
            text: 'Every state file is damaged, so the agent cannot start. The host must rejoin.',
            remedy: `mv ${word} ${shellWord(`${directory}.damaged`)}  # then, on the hub: rollcall host rejoin ${identity?.host ?? 'HOST'}`,
          },
        ]
      : []),
  ];
}

/** Reports a host that has no state, or that has a host key but has never joined. */
function evaluateIdentity({ directory, slots, identity }: ObservedAgent): Finding[] {
  const isEmpty = slots.every(({ content }) => content === 'absent');
  const hasNeverJoined = identity !== null && !identity.hasCredential;
  if (!isEmpty && !hasNeverJoined) return [];
  const text = isEmpty
    ? 'The directory contains no state, so this host has no identity yet.'
    : 'This host has a host key but no credential, because it never joined.';
  const remedy = `rollcall agent start --state ${shellWord(directory)} --join FILE`;
  return [{ code: 'identity_missing', about: directory, text, remedy }];
}

/**
 * Checks a file that the configuration specifies, such as the join token or the hub-root file. It may be missing once
 * the host has a credential. If it exists, a secret file must be private, and a hub root must match the stored one.
 */
function evaluateGiven({ uid, identity }: ObservedAgent, { key, path, info, root }: GivenFile): Finding[] {
  const isSecret = key !== 'hub_root_file';
  const missing: Finding = {
    code: 'given_file_missing',
    about: path,
    text: `The file configured as ${key} does not exist.`,
    remedy: key === 'join' ? 'rollcall host rejoin HOST  # on the hub' : `ls -l ${shellWord(path)}`,
  };
  const foreign: Finding = {
    code: 'hub_root_mismatch',
    about: path,
    text: 'The file is invalid, or contains a different hub root than the one this host joined with.',
    remedy: 'rollcall hub status --json | jq .hubRoot  # on the hub',
  };
  const hasOtherRoot = info.state === 'exists' && root !== undefined && identity !== null && root !== identity.hubRoot;
  return [
    ...(info.state === 'absent' && identity?.hasCredential !== true ? [missing] : []),
    ...(isSecret
      ? evaluatePrivacy(info, { path, uid, loose: 'given_file_loose_mode', foreign: 'given_file_wrong_owner' })
      : []),
    ...(hasOtherRoot ? [foreign] : []),
  ];
}

function evaluateHubs({ hubs, directory }: ObservedAgent): Finding[] {
  return hubs.flatMap((hub) => [...evaluateConnection(hub, directory), ...evaluateClock(hub)]);
}

/**
 * Explains a failed connection to one hub address: a proxy or load balancer, DNS, an untrusted server, or no response.
 */
function evaluateConnection({ url, failure }: ProbedHub, directory: string): Finding[] {
  if (failure === null) return [];
  const address = url.replace(/^https:\/\//, '').replace(/\/+$/, '');
  if (failure.hop !== undefined) {
    const text = `The connection fails because ${failure.reason}. ${failure.hop.hint}`;
    const remedy = `curl -ik ${shellWord(`https://${address}/healthz`)}  # see docs/operations/networks.md`;
    return [{ code: failure.hop.name === 'proxy' ? 'proxy_failed' : 'load_balancer_failed', about: url, text, remedy }];
  }
  if (failure.reason === 'ENOTFOUND' || failure.reason === 'EAI_AGAIN') {
    const text = `DNS does not resolve the hub’s name (${failure.reason}). If this host needs a proxy, set HTTPS_PROXY.`;
    return [{ code: 'hub_unreachable', about: url, text, remedy: `getent hosts ${shellWord(new URL(url).hostname)}` }];
  }
  if (failure.code === 'hub_untrusted') {
    const text = `The server at this address did not prove that it is this host’s hub (${failure.reason}). If the hub’s keys were rotated, start the agent: it fetches the new ones.`;
    const remedy = `rollcall hub status --json | jq -c .hubRoot  # on the hub; compare it with the one in ${directory}`;
    return [{ code: 'hub_untrusted', about: url, text, remedy }];
  }
  const text = `The hub does not answer (${failure.reason}).`;
  const remedy = `openssl s_client -connect ${shellWord(address)} -brief </dev/null`;
  return [{ code: 'hub_unreachable', about: url, text, remedy }];
}

/** Reports a clock that differs from the hub's by more than `limits.clockSkewMs`. */
function evaluateClock({ url, dateMs, localMs }: ProbedHub): Finding[] {
  const skewMs = dateMs === null ? 0 : localMs - dateMs;
  if (Math.abs(skewMs) <= limits.clockSkewMs) return [];
  const text = `The clock is ${Math.round(Math.abs(skewMs) / 1_000)} s ${skewMs > 0 ? 'ahead of' : 'behind'} the hub at ${url}. If this clock is right, correct the hub’s clock, then run \`rollcall hub accept-time\`.`;
  return [{ code: 'clock_skew', about: 'the clock of this machine', text, remedy: 'timedatectl set-ntp true' }];
}

/** Reports a listener (the agent's HTTPS port) that is configured but closed, which makes the host unreachable. */
function evaluateListener({ directory, running }: ObservedAgent): Finding[] {
  const { open, address = null, reason } = running?.listener ?? {};
  if (open !== false || address === null) return [];
  const hint = running?.problems.find(({ code }) => code === reason)?.hint ?? 'The agent has not opened it yet.';
  const remedy = `rollcall agent status --state ${shellWord(directory)}`;
  return [{ code: 'listener_closed', about: address, text: `The listener is closed (${reason}). ${hint}`, remedy }];
}

/**
 * Returns the running agent's own problems, except those that the findings for its listener, files or services cover.
 */
function evaluateRunning({ directory, running }: ObservedAgent): Finding[] {
  const reported = new Set<string | null | undefined>([
    running?.listener?.reason,
    ...[...(running?.tokenFiles ?? []), ...(running?.services ?? [])].map(({ problem }) => problem),
  ]);
  const problems = (running?.problems ?? []).filter(({ code }) => !reported.has(code));
  return problems.map(({ code, hint }) => ({
    code: `agent_${code}`,
    about: 'the running agent',
    text: hint,
    remedy: `rollcall agent status --state ${shellWord(directory)}`,
  }));
}
