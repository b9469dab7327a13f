/** Keeps the secondary of a managed file up to date: the location of the second token that its server accepts. */
import { RollcallError } from '@rollcall/core/errors';
import {
  digestOf,
  type Earlier,
  type Secondary,
  type Value,
  type ValueList,
  valueListOf,
} from '@rollcall/core/internal/managed-files';
import { holdingOf, versionIn } from '@rollcall/core/internal/run';
import type { Assignment } from '@rollcall/core/seal';

/** An assignment, together with the secondary of the file that receives it. */
export interface FileAssignment extends Assignment {
  readonly secondary?: Secondary | undefined;
}

/** The content and the permissions of a file. */
export interface FileContent {
  readonly content: Buffer;
  readonly uid: number;
  readonly gid?: number;
  readonly mode?: number;
}

/** Returns how the file stores the second accepted version, or `undefined` if it stores only one. */
export function listOf({ secondary, list }: FileAssignment): ValueList | undefined {
  return secondary === undefined ? list : valueListOf(secondary);
}

/**
 * Returns the content of a secondary file for a holding. `values` are the accepted versions, and `primary` is the managed
 * file with that holding. The secondary ends with a newline if the primary is a token and a newline.
 */
export function secondaryContentOf(
  { isEmptyWhenIdle }: { readonly isEmptyWhenIdle?: boolean },
  holding: number,
  values: ReadonlyMap<number, Value>,
  primary: Buffer,
): Buffer {
  const sent = values.get(versionIn(holding))?.secret ?? '';
  const [, other] = [...values].find(([version]) => holdingOf(versionIn(holding), version) === holding) ?? [];
  if (other === undefined && isEmptyWhenIdle) return Buffer.alloc(0);
  const ending = ['\n', '\r\n'].find((newline) => primary.toString() === sent + newline) ?? '';
  return Buffer.from((other?.secret ?? sent) + ending);
}

/**
 * Returns the error that forbids a write to the secondary file, if there is one. The file must be empty or contain a
 * version of the secret, and no user may be able to read it who cannot read the primary.
 */
export function findSecondaryProblem(
  path: string,
  { primary, secondary }: Readonly<Record<'primary' | 'secondary', FileContent>>,
  known: { readonly values: readonly Value[]; readonly earlier: readonly Earlier[] },
): RollcallError | undefined {
  const refuse = (cause: string) => new RollcallError('managed_file_secondary_unusable', { cause: `${path} ${cause}` });
  if (secondary.uid !== primary.uid && secondary.uid !== 0)
    return refuse('has a different owner than the primary file');
  if (hasMoreReaders(secondary, primary)) return refuse('is readable by more users than the primary file');
  const token = secondary.content.toString().trim();
  const isKnown =
    known.values.some(({ secret }) => secret === token) ||
    known.earlier.some(({ digest }) => digest === digestOf(token));
  return token === '' || isKnown ? undefined : refuse('contains an unknown value');
}

/** Returns whether the mode and the group of `file` admit a reader that those of `model` do not. */
function hasMoreReaders({ mode = 0, gid }: FileContent, model: FileContent): boolean {
  const modelMode = model.mode ?? 0;
  const admitsOtherGroup = (mode & 0o040) !== 0 && gid !== model.gid && (modelMode & 0o004) === 0;
  return (mode & ~modelMode & 0o044) !== 0 || admitsOtherGroup;
}
