/** Combines a check with what the token files of its host say about the server. */
import type { TokenFileConfig } from '@rollcall/protocol';
import { type CheckConfig, checkNameOf } from '@rollcall/protocol/internal/checks';

export interface CheckedServer extends CheckConfig {
  /** The names of the token files that the program must have loaded before a test. */
  readonly fileNames: readonly string[];
  readonly hasSecondary: boolean;
  /** The unit, if it loads its secondary by a reload. The trial of that secondary has proven that it is the server. */
  readonly reloadedUnit?: string | undefined;
  /** A front accepts both versions for the server, and reports its callers. */
  readonly isBehindFront: boolean;
}

export function describeServer(check: CheckConfig, tokenFiles: readonly TokenFileConfig[]): CheckedServer {
  const ofSecret = tokenFiles.filter(({ secret }) => secret === check.secret);
  const own = ofSecret.filter(({ name, path }) => check.tokenFiles.includes(path) || check.tokenFiles.includes(name));
  return {
    ...check,
    fileNames: own.map(({ name }) => name),
    hasSecondary: own.some(({ secondary }) => secondary !== undefined),
    reloadedUnit: own.some(({ secondary, reload }) => secondary && reload) ? check.unit : undefined,
    isBehindFront: ofSecret.some(({ name, run }) => run === 'proxy' && checkNameOf(name) === check.name),
  };
}
