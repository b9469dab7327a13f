/** Renders versions that do not exist yet, with which `rollcall service connect` tests a file and its server. */
import { utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { withLogin } from '@rollcall/core/internal/credentials';
import { type Approval, type Secondary, valueIn } from '@rollcall/core/internal/managed-files';
import { holdingOf } from '@rollcall/core/internal/run';
import { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import type { Assignment } from '@rollcall/core/seal';
import { readTokens } from '../listener/acceptance.ts';
import type { Proposal } from './approve-places.ts';
import { listEditions } from './edit-file.ts';
import { valuesOf } from './find-places.ts';
import { type FileAssignment, secondaryContentOf } from './secondary.ts';

/** Three contents of the file that has the secondary. That is the primary file, unless the secondary is a file of its own. */
export interface TrialContents {
  readonly withTrial: Buffer;
  /** The secondary is empty. A list then has one item. */
  readonly empty: Buffer;
  /** The secondary repeats the primary. A list then has one item. */
  readonly repeated: Buffer;
}

export interface PrimaryFile {
  readonly path: string;
  readonly content: Buffer;
  readonly approval: Approval;
  /** The version that it contains. */
  readonly version: number;
}

/**
 * Throws `managed_file_unsupported` if the agent could not write a next version into the approved places. It renders a
 * stand-in in memory, and changes nothing.
 */
export function assertRotatable(path: string, content: Uint8Array, held: FileAssignment, proposal: Proposal): void {
  const { copies, approval } = proposal;
  const [[current] = [], next] = readTokens(held, held.accept);
  const isDecided = copies.every(({ verdict }) => verdict !== 'undecided');
  // During a rotation, the approval has already rendered the real next version.
  if (current === undefined || next !== undefined || !isDecided || approval.places.length === 0) return;
  const standIn = standInFor(current);
  if (standIn === undefined) return;
  const version = Math.max(...[...held.accept, ...(held.refuse ?? [])].map((one) => one.version)) + 1;
  const accept = [...held.accept, { version, value: new SecretBytes('token', utf8(standIn)) }];
  try {
    const { error } = listEditions(path, content, { ...held, accept }, { earlier: [], escapes: [] }, approval);
    if (error !== undefined) throw error;
  } catch (error) {
    if (isRollcallError(error, 'managed_file_no_copy')) return;
    if (!isRollcallError(error, 'managed_file_unsupported')) throw error;
    const names = [...new Set(approval.places.map(({ name }) => name))].join(', ');
    const hint = `A rotation of ${held.secret} would not be able to write the next version to this file. Edit that line, or use --skip to exclude a setting that must keep its value (${names}).`;
    throw new RollcallError(error.code, { ...error.details, hint });
  }
}

/** Returns a value like the next version, or `undefined` for fields that only their issuer can renew. */
function standInFor(current: string): string | undefined {
  const { secret, user, rest, system } = valueIn(current);
  const password = ''.padEnd(Math.max(secret.length, limits.importedTokenMinCharacters), 'n3Xt7vErS1oN');
  if (rest === undefined) return password;
  // Only PostgreSQL cannot keep two passwords for one user.
  return system && user
    ? withLogin(current, { user: system === 'postgres' ? `${user}_b` : user, password })
    : undefined;
}

/** Renders the contents exactly as the agent will in a rotation. Throws `managed_file_unsupported` if it could not. */
export function renderTrial(
  primary: PrimaryFile,
  held: Assignment,
  secondary: Secondary,
  trial: string,
): TrialContents {
  const { path, content, approval, version } = primary;
  const known = [...held.accept, ...(held.refuse ?? [])];
  const trialVersion = Math.max(...known.map((one) => one.version)) + 1;
  const accept = [
    ...known.filter((one) => one.version === version),
    { version: trialVersion, value: new SecretBytes('token', utf8(trial)) },
  ];
  const render = (holding: number, isEmptyWhenIdle: boolean): Buffer => {
    const assignment = { ...held, accept, send: version, secondary: { ...secondary, isEmptyWhenIdle } };
    if (secondary.kind === 'file')
      return secondaryContentOf({ isEmptyWhenIdle }, holding, valuesOf(assignment), content);
    const { byHolding, error } = listEditions(path, content, assignment, { earlier: [], escapes: [] }, approval);
    const edition = byHolding.get(holding);
    if (edition === undefined) throw error as Error;
    return edition.content;
  };
  const withTrial = render(holdingOf(version, trialVersion), false);
  return { withTrial, empty: render(version, true), repeated: render(version, false) };
}
