/**
 * Defines the `units` list in the agent's configuration, which `rollcall service connect` writes. Each entry is a
 * systemd unit or Compose service that reads managed files: the operator's own files, in which the agent replaces only
 * the secret. The agent restarts the unit after those files have changed.
 */

import { isComposeUnit, isUserUnit, parseComposeUnit } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import { absolutePath, type ConfigKind, duration, trueOrFalse } from './config-kinds.ts';
import { type ConfigList, type ItemProblem, listOf } from './config-list.ts';
import { reloadTable } from './reload-config.ts';
import { nameKind } from './token-file-config.ts';

export interface UnitConfig {
  /** `NAME.service`, `user:USER:NAME.service` for a user unit, or `compose:PROJECT/SERVICE`. */
  readonly unit: string;
  /** The name of the service. If absent, the name of each managed file is used, as with `restart_unit`. */
  readonly name?: string;
  /** The paths of the managed files that the unit reads. */
  readonly files: readonly string[];
  /** The secrets in those files that the unit uses. If absent, it uses all of them. */
  readonly secrets?: readonly string[];
  /** For a Compose service: the paths in its container whose data may be lost when the container is recreated. */
  readonly discards?: readonly string[];
  readonly maxUnavailable?: string;
  readonly startTimeoutMs?: number;
  /** A shell command that runs before a restart, and waits for the unit's running jobs. */
  readonly drain?: string;
  readonly drainTimeoutMs?: number;
  /**
   * For an encryption key: a shell command that re-encrypts all data. A unit has both this and `verify`, or neither.
   */
  readonly reencrypt?: string;
  /** For an encryption key: a shell command that fails unless the key that it receives decrypts all data. */
  readonly verify?: string;
  /** The systemd unit of the service's front, the Rollcall proxy that receives the connections for its port. */
  readonly front?: string;
  /** Whether the front runs only around a restart. */
  readonly onDemand?: boolean;
}

export const DEFAULT_DRAIN_COMMAND_TIMEOUT_MS = 3_600_000;
const MAX_FILES = 64;

const service: ConfigKind<string> = {
  parse: (value) => (String(value).endsWith('.service') ? reloadTable.restartUnit.kind.parse(value) : undefined),
  accepts: 'must be the full name of a service, for example web.service',
};

export const unitKind: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && parseComposeUnit(value) ? value : service.parse(value)),
  accepts: `${service.accepts}, or compose:PROJECT/SERVICE`,
};

const secrets: ConfigKind<readonly string[]> = {
  parse: (value) => (Array.isArray(value) && value.length > 0 && value.every(nameKind.parse) ? value : undefined),
  accepts: 'must be a list of names of secrets',
};

const files: ConfigKind<readonly string[]> = {
  parse: (value) =>
    Array.isArray(value) && value.length > 0 && value.length <= MAX_FILES && value.every(absolutePath.parse)
      ? value
      : undefined,
  accepts: `must be a list of 1 to ${MAX_FILES} absolute paths`,
};

export const scriptKind: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && value.trim() !== '' && !value.includes('\0') ? value : undefined),
  accepts: 'must be a shell command',
};

const itemTable = {
  unit: {
    key: 'unit',
    kind: unitKind,
    about: 'The systemd service, user:USER:NAME.service for a user unit, or compose:PROJECT/SERVICE.',
    example: 'web.service',
    isRequired: true,
  },
  name: {
    key: 'name',
    kind: nameKind,
    about:
      'Name of the service. Instances with the same name share one limit on simultaneous restarts. The default is the name of the managed file.',
    example: 'web',
  },
  files: {
    key: 'files',
    kind: files,
    about: 'The managed files from which the unit reads its secrets.',
    example: '[/etc/web.env]',
    isRequired: true,
  },
  secrets: {
    key: 'secrets',
    kind: secrets,
    about: 'The secrets in those files that the unit uses; by default all.',
    example: '[web-db]',
    isAlternative: true,
  },
  discards: {
    key: 'discards',
    kind: files,
    about:
      'For a Compose service: the paths in its container whose data may be lost when a rotation recreates the container.',
    example: '[/var/log]',
    isAlternative: true,
  },
  maxUnavailable: reloadTable.maxUnavailable,
  startTimeoutMs: {
    key: 'start_timeout',
    kind: duration,
    about: 'How long the unit must stay up after a restart; 30s by default.',
    example: '30s',
    isAlternative: true,
  },
  drain: {
    key: 'drain',
    kind: scriptKind,
    about:
      'Shell command that runs as root before each restart. It must exit when the unit has finished its running jobs.',
    example: '/usr/local/bin/wait-for-jobs',
    isAlternative: true,
  },
  drainTimeoutMs: {
    key: 'drain_timeout',
    kind: duration,
    about: 'How long the `drain` command may run; 1h by default.',
    example: '1h',
    isAlternative: true,
  },
  reencrypt: {
    key: 'reencrypt',
    kind: scriptKind,
    about:
      'For an encryption key: the shell command that re-encrypts all data with the new version. Requires `verify`.',
    example: './manage reencrypt',
    isAlternative: true,
  },
  verify: {
    key: 'verify',
    kind: scriptKind,
    about:
      'For an encryption key: a shell command that must fail unless the key that it receives decrypts all data. Requires `reencrypt`.',
    example: './manage read-all',
    isAlternative: true,
  },
  front: {
    key: 'front',
    kind: service,
    about:
      'The systemd unit of the front, the proxy that `service connect` sets up for this service with --listen or --hold.',
    example: 'rollcall-front-web.service',
    isAlternative: true,
  },
  onDemand: {
    key: 'on_demand',
    kind: trueOrFalse,
    about:
      'Whether the front runs only around restarts, in which case the agent starts it for each restart. `service connect` sets this with --on-demand.',
    example: 'true',
    isAlternative: true,
  },
} as const;

/** Parses and validates the `units` list. */
export const unitList: ConfigList<UnitConfig> = listOf(itemTable, {
  maxItems: limits.tokenFilesPerHost,
  problemsOf: ({ unit: name, reencrypt, verify, front }) => {
    if ((verify ?? front) !== undefined && isUserUnit(name))
      return [{ name: verify === undefined ? 'front' : 'verify', problem: 'is not supported for a user unit' }];
    if (verify !== undefined && isComposeUnit(name))
      return [{ name: 'verify', problem: 'is not supported for a Compose service' }];
    return (reencrypt === undefined) === (verify === undefined)
      ? []
      : [{ name: verify === undefined ? 'reencrypt' : 'verify', problem: 'set both reencrypt and verify' }];
  },
  build: (item) => item as UnitConfig,
  problemsOfAll: (units) => findRepeatedUnits([], units),
});

/** Returns whether the unit uses this secret from the managed file at this path. */
export function unitReads(config: UnitConfig, { path, secret }: Readonly<Record<'path' | 'secret', string>>): boolean {
  return config.files.includes(path) && (config.secrets?.includes(secret) ?? true);
}

/** Returns a problem for each entry in `added` whose unit is already in `earlier`, or earlier in `added`. */
export function findRepeatedUnits(earlier: readonly UnitConfig[], added: readonly UnitConfig[]): ItemProblem[] {
  return added.flatMap(({ unit }, index) =>
    [...earlier, ...added.slice(0, index)].some((one) => one.unit === unit)
      ? { index, name: 'unit', problem: 'another entry has this unit' }
      : [],
  );
}
