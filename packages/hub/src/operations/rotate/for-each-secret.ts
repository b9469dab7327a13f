/** Keeps the failure of one secret from stopping a job's work on the others. */

/**
 * Calls `act` for each secret, even after one failed, and throws the first error at the end. Returns whether any call
 * returned `true`.
 */
export async function forEachSecret(
  secrets: readonly string[],
  act: (secret: string) => Promise<boolean>,
): Promise<boolean> {
  let changed = false;
  let failure: Error | undefined;
  for (const secret of secrets) {
    try {
      changed = (await act(secret)) || changed;
    } catch (error) {
      failure ??= error as Error;
    }
  }
  if (failure !== undefined) throw failure;
  return changed;
}
