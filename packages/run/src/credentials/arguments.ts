/** Secrets in the arguments of a program. */
import { RollcallError } from '@rollcall/core/errors';
import { findCopies, type Value } from '@rollcall/core/internal/managed-files';
import type { RunPlan } from '../plan.ts';
import type { Variables } from './inherited.ts';

const PLACEHOLDER = /\{rollcall:(\w*)\}/g;

export function hasPlaceholder([, ...args]: RunPlan['command']): boolean {
  return args.some((text) => text.search(PLACEHOLDER) >= 0);
}

export function hasLiteral([, ...args]: RunPlan['command'], values: readonly Value[]): boolean {
  return findCopies(Buffer.from(` ${args.join(' ')}`), { values }).length > 0;
}

/** Throws `usage` for a variable that the program does not get. */
export function fillArguments([file, ...args]: RunPlan['command'], variables: Variables): RunPlan['command'] {
  const fill = (placeholder: string, name: string): string => {
    if (Object.hasOwn(variables, name)) return variables[name] ?? '';
    const hint = `Use the name of the variable that contains the secret, or define this variable with --secret ${name || 'VARIABLE'}=NAME.`;
    throw new RollcallError('usage', {
      reason: `${placeholder} does not refer to a variable that the program receives`,
      hint,
    });
  };
  return [file, ...args.map((text) => text.replaceAll(PLACEHOLDER, fill))];
}
