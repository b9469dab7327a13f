/** A leak does not wait for a credential that the issuer cannot destroy. The journal keeps that leftover until it is gone. */
import { fieldsOf, secretOf } from '@rollcall/core/issuers';
import { describeError } from '@rollcall/platforms/internal/error-text';
import type { Ending, Issuer } from './issuer.ts';
import type { Journal, Leftover } from './journal.ts';

interface Ports {
  readonly issuer: Issuer;
  readonly journal: Journal;
}

/** Call after `destroy` has failed. Never rejects. */
export async function setAside({ issuer, journal }: Ports, leftover: Leftover, ending: Ending): Promise<void> {
  journal.leftovers = [...(journal.leftovers ?? []), leftover];
  await disableInstead(issuer, leftover, ending);
}

/** Never rejects. After another failure, the leftover stays with the new cause. */
export async function retryLeftover({ issuer, journal }: Ports, leftover: Leftover, ending: Ending): Promise<void> {
  try {
    if (!leftover.hasLostLogin) await issuer.changes?.destroy(leftover.value, ending);
    else if (await issuer.test(leftover.value))
      throw new Error('a newer version uses the same login; revoke it by hand');
    journal.leftovers = journal.leftovers?.filter((other) => other !== leftover);
  } catch (error) {
    leftover.cause = describeError(error);
    await disableInstead(issuer, leftover, ending);
  }
}

/** Where logins take turns, a command may end a credential by its login alone. A late `destroy` would then hit `created`. */
export function recordReusedLogin({ leftovers = [] }: Journal, current: string, created: string): void {
  if (loginOf(created) === loginOf(current)) return;
  for (const one of leftovers) if (loginOf(one.value) === loginOf(created)) one.hasLostLogin = true;
}

export function describeLeftover({ name, isRefused, cause }: Leftover): string {
  return `destroy ${name}, which ${isRefused ? 'is disabled' : 'may still work'}: ${cause}`;
}

async function disableInstead(issuer: Issuer, leftover: Leftover, ending: Ending): Promise<void> {
  if (leftover.isRefused || leftover.hasLostLogin) return;
  try {
    await issuer.changes?.disable(leftover.value, ending);
    leftover.isRefused = !(await issuer.test(leftover.value));
  } catch {
    // Reports say that it may still work, and why `destroy` fails.
  }
}

/** The fields that do not hold the secret. The parts of a URL are fields of their own. */
function loginOf(value: string): string {
  const isPublic = (text: string): boolean => text !== secretOf(value) && !text.includes('://');
  return JSON.stringify(Object.values(fieldsOf(value) ?? {}).filter(isPublic));
}
