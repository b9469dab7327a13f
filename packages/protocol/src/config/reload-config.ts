/**
 * Defines the settings of a token file that say how its program picks up a new token. A token file is a directory or
 * store to which the agent writes a secret. After a change, the agent can send a signal, reload or restart a systemd
 * unit, run a command, or update HAProxy through its socket. An entry may specify only one of these.
 */

import { BUDGET_PATTERN } from '@rollcall/core/internal/run';
import { isUserUnit } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import { command } from '@rollcall/platforms/internal/settings';
import { absolutePath, type ConfigKind, duration, type FlagKind, oneOf, socketPath } from './config-kinds.ts';

/** What the agent does after a token file has changed. If `restart` is set, the action is a restart, not a reload. */
export type TokenFileReload = { readonly restart?: Restart } & (
  | { readonly by: 'signal'; readonly pidFile: string; readonly signal: ReloadSignal }
  | { readonly by: 'unit'; readonly unit: string; readonly timeoutMs: number }
  | { readonly by: 'command'; readonly command: readonly string[]; readonly timeoutMs: number }
  | { readonly by: 'haproxy'; readonly socket: string; readonly timeoutMs: number }
);

/** The options for a program that reads the token only when it starts, so that the agent must restart it. */
export interface Restart {
  /** A command that runs before the restart, for example to take the host out of a load balancer. */
  readonly drain?: readonly string[];
  /** The timeout for `drain`. If absent, the timeout of the restart applies. */
  readonly drainTimeoutMs?: number;
  /** How many instances of the service may be unavailable at the same time: a number, or a percentage such as `25%`. */
  readonly budget?: string;
}

const reloadSignals = ['HUP', 'USR1', 'USR2'] as const;
type ReloadSignal = (typeof reloadSignals)[number];

const unit: ConfigKind<string> = {
  parse: (value) =>
    typeof value === 'string' && /^[A-Za-z0-9][A-Za-z0-9:_.@\\-]{0,254}$/.test(value) ? value : undefined,
  accepts: 'must be the name of a systemd unit, for example nginx.service',
};

const budget: ConfigKind<string> = {
  parse: (value) =>
    (typeof value === 'string' || typeof value === 'number') && BUDGET_PATTERN.test(String(value))
      ? String(value)
      : undefined,
  accepts: 'must be a number of instances from 1 to 99999, or a percentage from 1% to 100%',
};

export { command };

/** A command with its arguments: a list in the file, or separated by spaces in a flag or variable. */
export const commandLine: FlagKind<readonly string[]> = {
  ...command,
  parse: (value) => command.parse(typeof value === 'string' ? value.trim().split(/ +/) : value),
  placeholder: 'command',
};

function timeoutUpTo(maxMs: number): ConfigKind<number> {
  return {
    parse: (value) => {
      const ms = duration.parse(value);
      return ms !== undefined && ms <= maxMs ? ms : undefined;
    },
    accepts: `must be a duration with a unit, at most ${maxMs / 60_000}m: 500ms, 10s, 1m`,
  };
}

/** The default timeout for a restart. It exceeds systemd's defaults of 90 seconds to stop and 90 seconds to start. */
const RESTART_TIMEOUT_MS = 300_000;
const DRAIN_TIMEOUT_MS = 600_000;
const LONGEST_RESTART_STEP_MS = 3_600_000;

export const reloadTable = {
  reloadPidFile: {
    key: 'reload_pid_file',
    kind: absolutePath,
    about:
      'File with the process id of the program to signal after a change. The alternatives include reload_unit and reload_command.',
    example: '/run/web.pid',
  },
  reloadSignal: {
    key: 'reload_signal',
    kind: oneOf(...reloadSignals),
    about: 'Signal to send to the process in reload_pid_file; HUP by default.',
    example: 'HUP',
  },
  reloadUnit: {
    key: 'reload_unit',
    kind: unit,
    about: 'Unit that the agent reloads with `systemctl reload` after a change.',
    example: 'web.service',
    isAlternative: true,
  },
  reloadCommand: {
    key: 'reload_command',
    kind: command,
    about: 'Command that reloads the program after a change. It runs without a shell.',
    example: '[/usr/sbin/web, --reload]',
    isAlternative: true,
  },
  reloadHaproxySocket: {
    key: 'reload_haproxy_socket',
    kind: socketPath,
    about:
      'Stats socket of HAProxy, with level admin. The agent uses it to update the map of tokens in the running HAProxy.',
    example: '/run/haproxy/admin.sock',
    isAlternative: true,
  },
  restartUnit: {
    key: 'restart_unit',
    kind: unit,
    about:
      'For a program that cannot reload: the unit that the agent restarts with `systemctl restart`. If callers send this secret as a token, also set probe_url, probe_command or send_only.',
    example: 'web.service',
    isAlternative: true,
  },
  restartCommand: {
    key: 'restart_command',
    kind: command,
    about: 'Command that restarts the program. Requires probe_url, probe_command or send_only.',
    example: '[/usr/local/bin/restart-web]',
    isAlternative: true,
  },
  maxUnavailable: {
    key: 'max_unavailable',
    kind: budget,
    about: 'How many hosts may restart the program at the same time, as a number or a percentage; 1 by default.',
    example: '25%',
    isAlternative: true,
  },
  drainCommand: {
    key: 'drain_command',
    kind: command,
    about: 'Command to run before restart_unit or restart_command, for example to stop new requests.',
    example: '[/usr/local/bin/drain-web]',
    isAlternative: true,
  },
  reloadTimeout: {
    key: 'reload_timeout',
    kind: timeoutUpTo(limits.tokenFileReloadTimeoutMaxMs),
    about: 'The agent aborts a reload that takes longer; 10s by default.',
    example: '10s',
    isAlternative: true,
  },
  restartTimeout: {
    key: 'restart_timeout',
    kind: timeoutUpTo(LONGEST_RESTART_STEP_MS),
    about: 'The agent aborts a restart that takes longer; by default reload_timeout if that is set, or else 5m.',
    example: '5m',
    isAlternative: true,
  },
  drainTimeout: {
    key: 'drain_timeout',
    kind: timeoutUpTo(LONGEST_RESTART_STEP_MS),
    about: 'The agent aborts a drain that takes longer; by default reload_timeout if that is set, or else 10m.',
    example: '10m',
    isAlternative: true,
  },
} as const;

type ReloadRow = keyof typeof reloadTable;

const reloadKeys = [
  'reloadPidFile',
  'reloadUnit',
  'reloadCommand',
  'reloadHaproxySocket',
  'restartUnit',
  'restartCommand',
] as const;

/** Returns the conflicts among a token file's reload and restart settings, such as two methods at once. */
export function problemsOfReload(
  item: Readonly<Partial<Record<ReloadRow | 'probeUrl' | 'probeCommand' | 'sendOnly', unknown>>>,
): readonly { readonly name: ReloadRow; readonly problem: string }[] {
  const ways = reloadKeys.filter((way) => item[way] !== undefined);
  const [, second] = ways;
  return [
    ...(second === undefined
      ? []
      : [
          {
            name: second,
            problem: `must be the only one of ${reloadKeys.map((way) => reloadTable[way].key).join(', ')}`,
          },
        ]),
    ...(item.reloadSignal !== undefined && item.reloadPidFile === undefined
      ? [{ name: 'reloadSignal', problem: 'requires reload_pid_file' } as const]
      : []),
    ...(item.reloadTimeout !== undefined && (ways[0] ?? 'reloadPidFile') === 'reloadPidFile'
      ? [
          {
            name: 'reloadTimeout',
            problem: 'requires a unit, a command or reload_haproxy_socket',
          } as const,
        ]
      : []),
    ...(isUserUnit(String(item.restartUnit))
      ? [
          {
            name: 'restartUnit',
            problem: 'cannot be a systemd user unit; connect the user unit by its name instead',
          } as const,
        ]
      : []),
    // Without a probe, nothing would show that the program is running again after the command. For a unit, systemd
    // does.
    ...(item.restartCommand !== undefined &&
    (item.probeUrl ?? item.probeCommand) === undefined &&
    item.sendOnly !== true
      ? [
          {
            name: 'restartCommand',
            problem:
              'requires probe_url or probe_command if the program checks the token, or send_only: true if it only sends the token',
          } as const,
        ]
      : []),
    ...(['maxUnavailable', 'drainCommand', 'restartTimeout'] as const)
      .filter((name) => item[name] !== undefined && item.restartUnit === undefined && item.restartCommand === undefined)
      .map((name) => ({ name, problem: 'requires restart_unit or restart_command' })),
    ...(item.drainTimeout !== undefined && item.drainCommand === undefined
      ? [{ name: 'drainTimeout', problem: 'requires drain_command' } as const]
      : []),
  ];
}

/** Returns the action that these validated settings specify, with defaults applied, or `undefined` if there is none. */
export function reloadOf(given: {
  readonly reloadPidFile?: string;
  readonly reloadSignal?: ReloadSignal;
  readonly reloadUnit?: string;
  readonly reloadCommand?: readonly string[];
  readonly reloadHaproxySocket?: string;
  readonly restartUnit?: string;
  readonly restartCommand?: readonly string[];
  readonly maxUnavailable?: string;
  readonly drainCommand?: readonly string[];
  readonly reloadTimeout?: number;
  readonly restartTimeout?: number;
  readonly drainTimeout?: number;
}): TokenFileReload | undefined {
  const { reloadPidFile: pidFile, reloadSignal, reloadUnit: unit, reloadCommand: command, reloadTimeout } = given;
  const { reloadHaproxySocket: socket, restartUnit, restartCommand, drainCommand: drain, maxUnavailable } = given;
  const timeoutMs = reloadTimeout ?? limits.tokenFileReloadTimeoutMs;
  const drainTimeoutMs = given.drainTimeout ?? reloadTimeout ?? DRAIN_TIMEOUT_MS;
  const restarting = {
    timeoutMs: given.restartTimeout ?? reloadTimeout ?? RESTART_TIMEOUT_MS,
    restart: { ...(drain && { drain, drainTimeoutMs }), ...(maxUnavailable && { budget: maxUnavailable }) },
  };
  if (restartUnit !== undefined) return { by: 'unit', unit: restartUnit, ...restarting };
  if (restartCommand !== undefined) return { by: 'command', command: restartCommand, ...restarting };
  if (pidFile !== undefined) return { by: 'signal', pidFile, signal: reloadSignal ?? 'HUP' };
  if (unit !== undefined) return { by: 'unit', unit, timeoutMs };
  if (command !== undefined) return { by: 'command', command, timeoutMs };
  return socket === undefined ? undefined : { by: 'haproxy', socket, timeoutMs };
}
