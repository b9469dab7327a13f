/** The part of a managed file's record that helps to read the file again. */
import type { Earlier, Escapes, Place } from '@rollcall/core/internal/managed-files';

export interface Learned {
  readonly earlier: readonly Earlier[];
  /** For each copy that it has written, like `contexts`, which the records of 0.5.0 lack. */
  readonly escapes: readonly Escapes[];
  readonly contexts?: readonly string[] | undefined;
  /** The places of a file without an approval. */
  readonly inferred?: readonly Place[] | undefined;
}
