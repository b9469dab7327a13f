/** One program as `service connect` takes it, and the command that names it. */
import type { Fix } from '@rollcall/core/internal/fixes';
import type { AgentChoice } from '../services/local-agent.ts';

/** The flags that Rollcall can find out itself. */
export interface Flags {
  readonly secret?: readonly string[];
  readonly listen?: readonly string[];
  readonly header?: readonly string[];
  readonly sharePort?: true;
  readonly readyPath?: readonly string[];
  readonly reloadCommand?: string;
}

export interface Target {
  /** A unit or Compose service. Absent for files that need no restart. */
  readonly unit: string | undefined;
  readonly paths: readonly string[];
  readonly flags?: Flags | undefined;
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
