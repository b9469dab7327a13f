/** Which keys in a program's files or variables it would no longer have once it is connected. */
import type { Assignment } from '../seal/assignment.ts';
import { findCopies } from './copies.ts';
import { valueIn } from './value.ts';

interface Version {
  readonly version: number;
  readonly token: string;
}

export interface HeldKey {
  readonly secret: string;
  /** Accepted and disabled ones. */
  readonly versions: readonly Version[];
  readonly assignment: Pick<Assignment, 'send' | 'accept' | 'list'>;
}

export interface PlannedCopies {
  readonly copies: readonly { readonly secret: string; readonly line: number; readonly verdict: string }[];
  /** The secrets whose list has a place of its own. */
  readonly withList: readonly string[];
}

/** A line that has no place keeps its key. */
export function findLostInFile(held: HeldKey, plan: PlannedCopies, content: Buffer): Version[] {
  const { list } = held.assignment;
  const byLine = Map.groupBy(
    plan.copies.filter(({ secret }) => secret === held.secret),
    ({ line }) => line,
  );
  const stays = (line: number): boolean => byLine.get(line)?.every(({ verdict }) => verdict !== 'place') === true;
  const lines = content
    .toString('latin1')
    .split('\n')
    .map((text, at) => (stays(at + 1) ? text.replaceAll(/\w/g, ' ') : text));
  const hasList = list !== undefined && (list.variable === undefined || plan.withList.includes(held.secret));
  return findLost(held, [Buffer.from(lines.join('\n'), 'latin1')], hasList);
}

/** The versions that a connected program has, beginning with the one that it encrypts with. */
export function listKept({ versions, assignment: { send, accept } }: HeldKey, withList: boolean): Version[] {
  const numbers = new Set([send, ...(withList ? accept.map(({ version }) => version) : [])]);
  return [...numbers].flatMap((number) => versions.filter(({ version }) => version === number));
}

export function findLost(held: HeldKey, contents: readonly Buffer[], withList: boolean): Version[] {
  const kept = listKept(held, withList);
  return listPresent(held, contents).filter((one) => !kept.includes(one));
}

export function listPresent({ versions }: HeldKey, contents: readonly Buffer[]): Version[] {
  return versions.filter(({ token }) =>
    contents.some((content) => findCopies(content, { values: [valueIn(token)] }).length > 0),
  );
}
