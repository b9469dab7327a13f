/** Finds the keys that a program's list had before Rollcall, such as those from a rotation by hand. */
import { hash } from 'node:crypto';
import { splitKeys } from '@rollcall/core/internal/uses';
import type { ListedKeys, RunSecret, Tokens } from '../plan.ts';
import { findDisabled } from './disabled-versions.ts';
import { DEFAULT_VARIABLE } from './environment.ts';
import type { Variables } from './inherited.ts';
import { MARK_VARIABLE, verifyMark } from './marks.ts';

/** `variables` are those that the program would have without Rollcall. */
export function findListedKeys(
  { variable: own = DEFAULT_VARIABLE, listed }: Pick<RunSecret, 'variable' | 'listed'>,
  { list, accept, disabled }: Tokens,
  variables: Variables,
): ListedKeys | undefined {
  if (list === undefined) return listed;
  const variable = list.variable ?? own;
  if (listed?.variable === variable) return listed;
  const keys = splitKeys(list, variables[variable] ?? '');
  const marks = variables[MARK_VARIABLE]?.split(',') ?? [];
  // The host no longer knows a version that was destroyed after a leak, and that must not return in the list.
  const replaced = variable === own ? keys[0] : variables[own];
  const isVersion = (key: string): boolean =>
    key === replaced ||
    accept.some(({ token }) => token === key) ||
    findDisabled(disabled, hash('sha256', key)) !== undefined ||
    marks.some((mark) => verifyMark(mark, key) !== undefined);
  return { variable, keys: [...new Set(keys)].filter((key) => !isVersion(key.trim())) };
}
