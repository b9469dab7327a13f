/** The reminder to revoke an old value. */

import { citeCommand } from '../remedies/fix.ts';
import { listUnrevoked, type OldValue } from '../rotation/versions/old-values.ts';

/** Returns one reminder for each value that the operator must still revoke. */
export function describeUnrevoked(
  secret: string,
  values: readonly OldValue[] | undefined,
): { readonly version: number; readonly text: string }[] {
  return listUnrevoked(values).map(({ version }) => {
    const confirm = citeCommand('secret declare', secret, '--revoked', String(version));
    return {
      version,
      text: `Version ${version} of ${secret} may still work. Revoke it in the system that issued it, and then run ${confirm}.`,
    };
  });
}
