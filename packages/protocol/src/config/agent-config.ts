/**
 * Defines the agent's configuration: a table with every key, its type and its description, and the function that reads
 * and validates it. Values come from the main YAML file, environment variables and flags. Drop-in files, such as those
 * that `rollcall service connect` writes, can add token files, units, checks and issuers. `isLive` marks the keys that
 * a reload applies without a restart.
 */

import { RollcallError } from '@rollcall/core/errors';
import { limits } from '@rollcall/core/limits';
import { readApproval } from './approval-line.ts';
import { checkList, findRepeatedChecks } from './check-config.ts';
import { type ConfigOf, type Given, readConfig } from './config-file.ts';
import {
  address,
  directory,
  type FlagKind,
  host,
  hubAddresses,
  logLevels,
  oneOf,
  path,
  paths,
  positive,
} from './config-kinds.ts';
import { issuerList, problemsOfAddedIssuers } from './issuer-config.ts';
import { findJwtProblem, jwtConfigTable } from './jwt-config.ts';
import { adoptNamespacesRow, scanNamespacesRow } from './kubernetes-config.ts';
import type { ConfigSource } from './plain-yaml.ts';
import { commandLine } from './reload-config.ts';
import { daemonSocketList, workloadSocketList } from './socket-config.ts';
import { clashes, isWithin, type TokenFileConfig, tokenFileList, trueOrFalse } from './token-file-config.ts';
import { findRepeatedUnits, unitList } from './unit-config.ts';

/** The values of `scan_processes`, which limits the processes that the agent searches for copies of secrets. */
const processScope: FlagKind<'all' | 'none' | number> = {
  parse: (value) => (value === 'all' || value === 'none' ? value : positive.parse(value)),
  accepts: 'must be all, none or a process id',
  placeholder: 'all|none|pid',
};

const scanProcessesRow = {
  key: 'scan_processes',
  kind: processScope,
  isLive: true,
  about:
    'Which processes the agent searches for copies of shared tokens: `all` (the default), `none`, or a process id, which selects that process and its descendants.',
  example: 'all',
} as const;

export const agentConfigTable = {
  stateDir: {
    key: 'state',
    kind: directory,
    isLive: false,
    about: 'State directory, mode 0700.',
    example: '/var/lib/rollcall-agent',
  },
  join: {
    key: 'join',
    kind: path,
    isLive: false,
    about:
      'File with a join token, or - to read the token from standard input. The file is not needed after the host has joined.',
    example: '/etc/rollcall/join-token',
  },
  hub: {
    key: 'hub_url',
    flag: 'hub',
    kind: hubAddresses,
    isLive: false,
    about:
      'Hub URLs, separated by commas and tried in order. If this is set, the agent ignores the addresses that the hub advertises.',
    example: 'https://hub.example.org:7443',
  },
  host: {
    key: 'host',
    kind: host,
    isLive: false,
    about:
      'Id of this host. Required if there is no join token, or if the join token is for several hosts and does not list the hostname of this machine.',
    example: 'agent-7',
  },
  hubRootFile: {
    key: 'hub_root_file',
    kind: path,
    isLive: false,
    about:
      'The file hub-root.json from `rollcall hub init`, with which a host that has no join token verifies the hub.',
    example: '/etc/rollcall/hub-root.json',
  },
  ...jwtConfigTable,
  masterFile: {
    key: 'master_file',
    kind: path,
    isLive: false,
    about: 'File with the master key, for a host that already has it.',
    example: '/etc/rollcall/master',
  },
  incarnation: {
    key: 'incarnation',
    kind: positive,
    isLive: false,
    about:
      'Incarnation of a host that starts with master_file; 1 by default. The incarnation is a counter that is increased to invalidate the earlier credentials of a host. `rollcall host show` prints it.',
    example: '2',
  },
  listen: {
    key: 'listen',
    kind: address,
    isLive: false,
    about:
      'Address at which the agent accepts requests from the hub and from callers with a shared token. By default it opens no port.',
    example: '0.0.0.0:7447',
  },
  releaseKeyFile: {
    key: 'release_key_file',
    kind: path,
    isLive: false,
    about:
      'File with public release keys. The agent installs upgrades from the hub only if one of them has signed the release.',
    example: '/etc/rollcall/release.key.pub',
  },
  leaveOnStop: {
    key: 'leave_on_stop',
    kind: {
      ...trueOrFalse,
      placeholder: 'true|false',
      parse: (value: unknown) => [true, false].find((one) => one === value || String(one) === value),
    },
    isLive: false,
    about:
      'Whether the host leaves its ephemeral pool when the agent receives SIGTERM, and rejoins when the agent next starts; false by default.',
    example: 'true',
  },
  clockSyncCommand: {
    key: 'clock_sync_command',
    kind: commandLine,
    isLive: false,
    about:
      'Command that synchronizes the clock. It runs without a shell, every 5 minutes while the clock is more than 4 minutes off.',
    example: '[/usr/bin/systemctl, restart, systemd-timesyncd]',
  },
  logLevel: {
    key: 'log_level',
    kind: oneOf(...logLevels),
    isLive: true,
    about: 'Log level; info by default.',
    example: 'info',
  },
  scanPaths: {
    key: 'scan_paths',
    kind: paths,
    isLive: true,
    about:
      'Paths that the agent searches for copies of shared tokens, in addition to processes. Entries may be globs. The list replaces the default paths: /etc, crontabs, systemd units, /usr/local, /opt, /srv, /root and /home.',
    example: '[/etc, /var/spool/cron, /opt, /srv]',
  },
  scanProcesses: scanProcessesRow,
  scanNamespaces: scanNamespacesRow,
  adoptNamespaces: adoptNamespacesRow,
  tokenFiles: {
    key: 'token_files',
    kind: tokenFileList,
    isLive: true,
    about:
      'Token files: directories or stores to which the agent writes the current shared token or certificate for other programs.',
    example: '',
  },
  units: {
    key: 'units',
    kind: unitList,
    isLive: true,
    about: 'Set by `rollcall service connect`: systemd units that the agent restarts after their managed files change.',
    example: '',
  },
  checks: {
    key: 'checks',
    kind: checkList,
    isLive: true,
    about: 'Set by `rollcall service connect --check`: commands that test a secret against the real server.',
    example: '',
  },
  issuers: {
    key: 'issuers',
    kind: issuerList,
    isLive: true,
    about: 'Database logins and API keys that this agent creates, tests and disables for the fleet.',
    example: '',
  },
  workloadApi: {
    key: 'workload_api',
    kind: workloadSocketList,
    isLive: false,
    about: 'Unix sockets on which the agent serves the SPIFFE Workload API (X.509 and JWT profiles).',
    example: '',
  },
  daemonApi: {
    key: 'daemon_api',
    kind: daemonSocketList,
    isLive: false,
    about:
      'Unix sockets on which a local program can report the capacity of this host (its inventory) and read the lease that allows the host to run work. The program has no access to any key.',
    example: '',
  },
} as const;

export type AgentConfig = ConfigOf<typeof agentConfigTable>;

/**
 * Returns the agent's configuration. Flags override environment variables, which override the main file `source`. The
 * drop-ins then add their entries, in order. Throws `config_invalid` for invalid or conflicting values.
 */
export function readAgentConfig(
  source: ConfigSource | undefined,
  environment: Given,
  flags: Given = {},
  dropIns: readonly ConfigSource[] = [],
): AgentConfig {
  const config = dropIns.reduce(withDropIn, readConfig(agentConfigTable, source, environment, flags));
  assertAgentConfig(config);
  return config;
}

const dropInTable = {
  tokenFiles: agentConfigTable.tokenFiles,
  units: agentConfigTable.units,
  checks: agentConfigTable.checks,
  issuers: agentConfigTable.issuers,
};

/**
 * Adds a drop-in's token files, units, checks and issuers to `config`. A drop-in can set nothing else, so no file
 * overrides another. If its only token file is a managed file, the drop-in's `# Approved:` line lists the locations in
 * that file where the agent may write. Throws `config_invalid` for a conflict with an earlier entry.
 */
function withDropIn(config: AgentConfig, dropIn: ConfigSource): AgentConfig {
  const { tokenFiles: earlier = [] } = config;
  const { tokenFiles: added = [], units, checks, issuers } = readConfig(dropInTable, dropIn, {}, {});
  const problems = added
    .flatMap((tokenFile, index) => clashes(tokenFile, index, earlier))
    .map(({ name, problem }) => `${dropIn.file}: token_files.${name}: ${problem}`);
  if (earlier.length + added.length > limits.tokenFilesPerHost)
    problems.push(`${dropIn.file}: token_files: an agent can have at most ${limits.tokenFilesPerHost}`);
  problems.push(...problemsOfAddedIssuers(config.issuers, issuers).map((problem) => `${dropIn.file}: ${problem}`));
  for (const { problem } of findRepeatedUnits(config.units ?? [], units ?? []))
    problems.push(`${dropIn.file}: units.unit: ${problem}`);
  if (problems.length > 0) throw new RollcallError('config_invalid', { problems });
  const approval = added.length === 1 && added[0]?.inPlace ? readApproval(dropIn) : undefined;
  return {
    ...config,
    tokenFiles: [...earlier, ...added.map((tokenFile) => (approval ? { ...tokenFile, approval } : tokenFile))],
    ...(units && { units: [...(config.units ?? []), ...units] }),
    ...(checks && { checks: [...(config.checks ?? []), ...checks] }),
    ...(issuers && { issuers: [...(config.issuers ?? []), ...issuers] }),
  };
}

/** Throws `config_invalid` for values that contradict each other. */
function assertAgentConfig(config: AgentConfig): void {
  const { join, masterFile, incarnation, stateDir, tokenFiles = [], checks = [] } = config;
  const problems = [
    findJwtProblem(config),
    join !== undefined && masterFile !== undefined
      ? 'join, master_file: set only one; a host starts with either a join token or the master key'
      : undefined,
    incarnation !== undefined && masterFile === undefined
      ? 'incarnation: requires master_file; a joining host gets its incarnation from the hub'
      : undefined,
    ...findRepeatedChecks(tokenFiles, checks).map(({ problem }) => `checks.name: ${problem}`),
    ...tokenFiles.map((tokenFile) => outsideState(tokenFile, stateDir)),
  ].filter((problem) => problem !== undefined);
  if (problems.length > 0) throw new RollcallError('config_invalid', { problems });
}

/**
 * Returns a problem if a token file overlaps the state directory. That directory is private to the agent, but other
 * programs must read token files.
 */
function outsideState({ name, path }: TokenFileConfig, stateDir: string | undefined): string | undefined {
  const overlaps = stateDir !== undefined && (isWithin(path, stateDir) || isWithin(stateDir, path));
  return overlaps ? `token_files.path: ${name} must not overlap the state directory` : undefined;
}
