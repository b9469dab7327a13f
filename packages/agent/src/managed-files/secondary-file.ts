/**
 * Opens, reads and replaces a managed file together with its secondary file, for `managed-destination.ts`. The managed
 * file (the primary) is an operator's own file in which the agent replaces a secret. The secondary is a separate file
 * from which the server reads a second token that it accepts, so that both versions work during a rotation. A holding
 * is one number that encodes the versions in the pair.
 */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { Earlier } from '@rollcall/core/internal/managed-files';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { Edition, Editions } from './edit-file.ts';
import { valuesOf } from './find-places.ts';
import { type OpenFile, replaceTogether } from './open-file.ts';
import type { FileFacts, FilePlan } from './plan-file.ts';
import { type FileAssignment, findSecondaryProblem, secondaryContentOf } from './secondary.ts';

/** A managed file, and its secondary file or the reason why that cannot be opened. */
export interface OpenFiles {
  readonly primary: OpenFile;
  readonly secondary?: OpenFile | RollcallError;
}

export type SecondaryFile =
  | { readonly kind: 'none' }
  | { readonly kind: 'unusable'; readonly error: RollcallError }
  | {
      readonly kind: 'usable';
      readonly file: OpenFile;
      readonly contentOf: (holding: number, edition: Edition) => Buffer;
    };

interface Ports {
  readonly withFile: <Result>(path: string, use: (file: OpenFile) => Promise<Result>) => Promise<Result>;
}

/**
 * Opens the primary, and the secondary file if one is configured, and resolves to the result of `use`. Rejects if the
 * primary cannot be opened.
 *
 * If opening the secondary fails with a `RollcallError`, `use` receives a `managed_file_secondary_unusable` error in
 * its place, so that a leaked token can still be removed from the primary. Any other error is rethrown.
 */
export function withFiles<Result>(
  ports: Ports,
  { path, secondary }: TokenFileConfig,
  use: (files: OpenFiles) => Promise<Result>,
): Promise<Result> {
  return ports.withFile(path, async (primary) => {
    if (secondary?.kind !== 'file') return use({ primary });
    let isOpen = false;
    try {
      return await ports.withFile(secondary.path, (file) => {
        isOpen = true;
        return use({ primary, secondary: file });
      });
    } catch (error) {
      if (isOpen || !isRollcallError(error)) throw error;
      const cause = `${secondary.path}: ${String(error.details['cause'])}`;
      return use({ primary, secondary: new RollcallError('managed_file_secondary_unusable', { cause }) });
    }
  });
}

/**
 * Classifies the secondary file: `none` if there is none, `unusable` with the reason why the agent must not write it,
 * or `usable`. `earlier` describes the values that the two files have contained.
 */
export function readSecondaryFile(held: FileAssignment, files: OpenFiles, earlier: readonly Earlier[]): SecondaryFile {
  const { primary, secondary: file } = files;
  const { secondary } = held;
  if (secondary?.kind !== 'file' || file === undefined) return { kind: 'none' };
  if (file instanceof RollcallError) return { kind: 'unusable', error: file };
  const values = valuesOf(held);
  const error = findSecondaryProblem(
    secondary.path,
    { primary, secondary: file },
    { values: [...values.values()], earlier },
  );
  if (error !== undefined) return { kind: 'unusable', error };
  return {
    kind: 'usable',
    file,
    contentOf: (holding, { content }) => secondaryContentOf(secondary, holding, values, content),
  };
}

/**
 * Returns what the secondary adds to the input of `planFile`. An unusable secondary becomes a blocker, and counts as
 * current only for `left`, the holding that the agent last wrote.
 */
export function factsOfSecondary(
  secondary: SecondaryFile,
  { blocker, error }: Editions,
  left: number | undefined,
): Partial<Pick<FileFacts, 'isSecondaryCurrent' | 'blocker' | 'error'>> {
  if (secondary.kind === 'none') return {};
  if (secondary.kind === 'usable')
    return {
      isSecondaryCurrent: (holding, edition) => secondary.file.content.equals(secondary.contentOf(holding, edition)),
    };
  return {
    isSecondaryCurrent: (holding) => holding === left,
    blocker: blocker ?? secondary.error,
    error: error ?? secondary.error,
  };
}

/** Returns the files that a change replaces. */
export function listWritten(primary: OpenFile, secondary: SecondaryFile): OpenFile[] {
  return secondary.kind === 'usable' ? [primary, secondary.file] : [primary];
}

/**
 * Writes the plan to the primary, and to the secondary if it is usable. Resolves to `false` if someone else has changed
 * one of them meanwhile.
 */
export function replaceWithSecondary(primary: OpenFile, secondary: SecondaryFile, plan: FilePlan): Promise<boolean> {
  if (secondary.kind !== 'usable') return primary.replace(plan.content);
  return replaceTogether([
    { file: primary, content: plan.content },
    { file: secondary.file, content: secondary.contentOf(plan.holding, plan) },
  ]);
}
