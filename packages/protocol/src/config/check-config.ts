/**
 * Defines the `checks` list in the agent's configuration, which `rollcall service connect --check` writes. A check is
 * the operator's own shell command that tests one value of a secret against the real server. The agent runs it after a
 * change, to learn which versions the server accepts.
 */

import { parseMetricSelector } from '@rollcall/core/internal/metrics-text';
import { limits } from '@rollcall/core/limits';
import { accountKind, type ConfigKind, trueOrFalse } from './config-kinds.ts';
import { type ConfigList, type ItemProblem, listOf } from './config-list.ts';
import { serviceTable } from './service-config.ts';
import { nameKind } from './token-file-config.ts';
import { scriptKind, unitKind } from './unit-config.ts';

export interface CheckConfig {
  /** The name of the service that the agent reports for this check. */
  readonly name: string;
  readonly secret: string;
  /** A shell command that exits with 0 if the server accepts the value in `$SECRET` and `$SECRET_FILE`. */
  readonly command: string;
  /** A shell command that makes the server accept the value in `$SECRET` instead of `$OLD_SECRET`. */
  readonly setCommand?: string;
  /** The paths or names of the token files that the program must have loaded before the command runs. */
  readonly tokenFiles: readonly string[];
  /** The program that the check belongs to. The command runs as the user of this unit, unless `user` is set. */
  readonly unit?: string;
  readonly user?: string;
  /** Whether the command also succeeds with a wrong value, so that it shows only that the server responds. */
  readonly healthOnly?: boolean;
  /** The URL of the Prometheus metrics that contain `usageMetric`. */
  readonly metricsUrl?: string;
  /** Selects the counter of requests that used the secondary token, the second token that the server accepts. */
  readonly usageMetric?: string;
}

const MAX_TOKEN_FILES = 64;
const MAX_NAME_CHARACTERS = 64;
const SUFFIX = '-check';

const tokenFiles: ConfigKind<readonly string[]> = {
  parse: (value) =>
    Array.isArray(value) && value.length <= MAX_TOKEN_FILES && value.every((one) => typeof one === 'string')
      ? value
      : undefined,
  accepts: `must be a list of at most ${MAX_TOKEN_FILES} paths or names of token files`,
};

const selector: ConfigKind<string> = {
  parse: (value) => (typeof value === 'string' && parseMetricSelector(value) ? value : undefined),
  accepts: 'must be the name of a metric, with optional labels: requests_total{token="secondary"}',
};

const itemTable = {
  name: {
    key: 'name',
    kind: nameKind,
    about: 'The name of the service that the agent reports for this check.',
    example: 'hostd-check',
    isRequired: true,
  },
  secret: { key: 'secret', kind: nameKind, about: 'The secret to test.', example: 'fleet', isRequired: true },
  command: {
    key: 'command',
    kind: scriptKind,
    about: 'Shell command that exits with 0 if the server accepts the value in the file $SECRET_FILE.',
    example: '/usr/local/bin/log-in --password-file "$SECRET_FILE"',
    isRequired: true,
  },
  setCommand: {
    key: 'set_command',
    kind: scriptKind,
    about: 'Shell command that makes the server accept the value in the file $SECRET_FILE. It runs as root.',
    example: '/usr/local/bin/set-password --from-file "$SECRET_FILE"',
    isAlternative: true,
  },
  tokenFiles: {
    key: 'token_files',
    kind: tokenFiles,
    about: 'Paths or names of the token files that the program must have loaded before the command runs.',
    example: '[/etc/fleet/node-token]',
    isRequired: true,
  },
  unit: {
    key: 'unit',
    kind: unitKind,
    about: 'The program that the check belongs to. The command runs as the user of this unit.',
    example: 'hostd.service',
  },
  user: {
    key: 'user',
    kind: accountKind,
    about: 'The user that runs the command, instead of the user of `unit`.',
    example: 'www-data',
    isAlternative: true,
  },
  healthOnly: {
    key: 'health_only',
    kind: trueOrFalse,
    about:
      'Whether the command also succeeds with a wrong value. Such a command shows only that the server responds, and cannot verify a version.',
    example: 'true',
    isAlternative: true,
  },
  metricsUrl: {
    key: 'metrics_url',
    kind: serviceTable.probeUrl.kind,
    about: 'URL of the Prometheus metrics that contain usage_metric.',
    example: 'https://127.0.0.1:7070/metrics',
    isAlternative: true,
  },
  usageMetric: {
    key: 'usage_metric',
    kind: selector,
    about: 'The Prometheus counter of requests that used the secondary token.',
    example: 'token_hits_total{kind="secondary"}',
    isAlternative: true,
  },
} as const;

/** Parses and validates the `checks` list. */
export const checkList: ConfigList<CheckConfig> = listOf(itemTable, {
  maxItems: limits.tokenFilesPerHost,
  problemsOf: ({ metricsUrl, usageMetric, setCommand, healthOnly }) => {
    if (setCommand !== undefined && healthOnly === true)
      return [{ name: 'setCommand', problem: 'needs a check that verifies versions; remove health_only' }];
    return (metricsUrl === undefined) === (usageMetric === undefined)
      ? []
      : [{ name: metricsUrl ? 'metricsUrl' : 'usageMetric', problem: 'set both metrics_url and usage_metric' }];
  },
  build: (item) => item as CheckConfig,
  problemsOfAll: (checks) => findRepeatedChecks([], checks),
});

/** Returns a problem for each added check whose name an earlier check or service already uses. */
export function findRepeatedChecks(
  earlier: readonly { readonly name: string }[],
  added: readonly CheckConfig[],
): ItemProblem[] {
  return added.flatMap(({ name }, index) =>
    [...earlier, ...added.slice(0, index)].some((one) => one.name === name)
      ? { index, name: 'name', problem: 'another check or token file has this name' }
      : [],
  );
}

/**
 * Returns the name of a service's check: the service's name, shortened if necessary, followed by `-check`. The suffix
 * distinguishes the check from the service's front (Rollcall's proxy), which reports under the plain name.
 */
export function checkNameOf(service: string): string {
  return `${service.slice(0, MAX_NAME_CHARACTERS - SUFFIX.length)}${SUFFIX}`;
}

/**
 * Returns the keys under which `rollcall service pause` records a pause of this check, in place of a token file's path.
 * A check with token files has no key of its own, because it is paused whenever one of those files is.
 */
export function pauseKeysOf({ name, tokenFiles }: Pick<CheckConfig, 'name' | 'tokenFiles'>): string[] {
  return tokenFiles.length === 0 ? [`check:${name}`] : [];
}
