/** One program as `service connect` takes it, and the command that names it. */

import type { Fix } from '@rollcall/core/internal/fixes';
import type { AgentChoice } from '../../services/local-agent.ts';

/** Where requests have a secret, as the flags of `service connect`. */
export interface Places {
  readonly header?: readonly string[];
  readonly basicUser?: readonly string[];
  readonly cookie?: readonly string[];
  readonly queryParameter?: readonly string[];
  readonly bodyField?: readonly string[];
  readonly hmacHeader?: readonly string[];
  readonly jwt?: true;
}

/** The flags that Rollcall can find out itself. */
export interface Flags extends Places {
  readonly secret?: readonly string[];
  readonly listen?: readonly string[];
  readonly sharePort?: true;
  readonly readyPath?: readonly string[];
  readonly tlsKey?: string;
  readonly reloadCommand?: string;
  readonly check?: string;
  readonly setCommand?: string;
  readonly secondary?: string;
  readonly usageMetric?: string;
  readonly restart?: true;
}

/** The result of running a check with the current value and with a wrong one. */
export interface TriedCheck {
  /** The command also succeeds with a wrong value. */
  readonly isHealthOnly: boolean;
  /** The command succeeds only with the version that this host accepts and does not send. */
  readonly rejectsSentVersion?: true;
}

export interface Target {
  /** A unit or Compose service. Absent for files that need no restart. */
  readonly unit: string | undefined;
  readonly paths: readonly string[];
  readonly flags?: Flags | undefined;
  /** Set once the command of `--check` has been tried, so that planning again sends no further wrong value. */
  readonly triedCheck?: TriedCheck | undefined;
}

const KINDS = ['header', 'basicUser', 'cookie', 'queryParameter', 'bodyField', 'hmacHeader'] as const;

export function joinPlaces(all: readonly Places[]): Places {
  const named = KINDS.map((kind) => [kind, [...new Set(all.flatMap((one) => one[kind] ?? []))]] as const);
  return {
    ...Object.fromEntries(named.filter(([, names]) => names.length > 0)),
    ...(all.some(({ jwt }) => jwt) && { jwt: true }),
  };
}

export function nameOfTarget({ unit, paths }: Target): string {
  return unit ?? paths.join(' ');
}

export function fixOf({ unit, paths, flags }: Target, { state, config }: AgentChoice = {}): Fix {
  const all = Object.entries({ ...flags, state, config }).flatMap(([key, value = []]) => {
    const flag = `--${key.replaceAll(/[A-Z]/g, '-$&').toLowerCase()}`;
    return value === true ? flag : [value].flat().flatMap((one) => [flag, one]);
  });
  return { command: 'service connect', args: [...(unit === undefined ? [] : [unit]), ...paths, ...all] };
}
