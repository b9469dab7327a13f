/** What an agent may conclude before it has heard from the hub. Its state directory may come from an old backup. */
import type { ErrorCode } from '../errors.ts';

/** These problems blame a file or a service for differing from the agent's state. */
const mismatches: ReadonlySet<string> = new Set<ErrorCode>(['token_file_drifted', 'service_probe_failed']);

/** The problem to show to an operator. Until the hub has answered, either side of a mismatch may be the outdated one. */
export function attributeProblem(code: string, hasHeardFromHub: boolean): string {
  return !hasHeardFromHub && mismatches.has(code) ? ('state_unconfirmed' satisfies ErrorCode) : code;
}
