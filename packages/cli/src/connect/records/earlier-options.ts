/** Reads back the flags with which a unit was connected, so that a command for a further file, or `--unwrap`, keeps them. */

import { parseCommands } from '@rollcall/core/internal/units';
import type { RunOptions } from '../../run/read-options.ts';
import { type Connection, configOf } from './connection.ts';
import { serviceNameOf } from './unit-names.ts';

const KEPT = {
  '--name': 'name',
  '--max-unavailable': 'maxUnavailable',
  '--start-timeout': 'startTimeout',
  '--reencrypt': 'reencrypt',
  '--verify': 'verify',
} as const;

/** Those that apply without a wrapper. */
export function readEarlierOptions(from: Connection): RunOptions & { readonly drain?: string } {
  if (from.isWrapped) {
    const pairs = Object.entries(KEPT).map(([flag, key]) => [key, readWrapperFlag(from, flag)[0]]);
    return Object.fromEntries(pairs.filter(([, value]) => value !== undefined));
  }
  const { name, maxUnavailable, startTimeoutMs, drain, drainTimeoutMs, reencrypt, verify } = configOf(from);
  return {
    ...(name && name !== serviceNameOf({ id: from.unit }) && { name }),
    ...(maxUnavailable && { maxUnavailable }),
    ...(startTimeoutMs && !from.isByFile && { startTimeout: `${startTimeoutMs}ms` }),
    ...(drain && { drain }),
    ...(drain && drainTimeoutMs && { drainTimeout: `${drainTimeoutMs}ms` }),
    ...(reencrypt && verify && { reencrypt, verify }),
  };
}

/** The values of a flag of `rollcall run` in the drop-in. */
export function readWrapperFlag({ text }: Pick<Connection, 'text'>, flag: string): string[] {
  const { prefix, words } = parseCommands([text])[0] ?? { prefix: '', words: [] };
  const own = words.slice(0, words.indexOf('--', words.indexOf('--secret')));
  return own
    .filter((_, at) => own[at - 1] === flag)
    .map((word) => word.replaceAll(prefix.includes(':') ? /(%)%/g : /([%$])\1/g, '$1'));
}
