/**
 * The public exports that no release has yet, as `MODULE NAME`, such as `client RollcallClient`. The next release promises
 * them for good. What only our own packages need belongs in `@rollcall/PACKAGE/internal/SUBJECT` instead.
 */
export const newExports: readonly string[] = [];
