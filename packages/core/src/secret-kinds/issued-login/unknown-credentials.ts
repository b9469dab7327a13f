/** Credentials that work in the other system although the hub does not know them, as after a restore. */

export interface UnknownCredential {
  /** Says which one it is, without its value. */
  readonly name: string;
  /** The issuer has the value, because the hub once had this version. */
  readonly isHeld: boolean;
  /** The running rotation ends it together with the old version. */
  readonly isRetiring?: boolean;
}

export const REPORTED_UNKNOWN = 16;
const NAMED = 3;

interface Findings {
  readonly problem?: string | undefined;
  readonly unknown?: readonly UnknownCredential[] | undefined;
}

/** The facts and the next step, or `undefined` if the operator has nothing to do. */
export function describeUnknown(secret: string, { unknown = [], problem }: Findings = {}): string | undefined {
  const held = unknown.filter(({ isHeld, isRetiring }) => isHeld && isRetiring !== true);
  if (held.length > 0)
    return `still valid, but lost by the hub: ${listNames(held)}. If hosts have a newer version than the hub, run \`rollcall secret adopt ${secret}\`. Otherwise run \`rollcall rotation start ${secret}\`, which disables the lost versions together with the old version`;
  const lost = unknown.filter(({ isHeld }) => isHeld);
  // A rotation ends a lost version only after it has created a new one.
  if (lost.length > 0 && problem?.startsWith('create:'))
    return `still valid, but lost by the hub: ${listNames(lost)}. If the other system has no room for a new credential, manually revoke the credential that no host sends`;
  const others = unknown.filter(({ isHeld }) => !isHeld);
  if (others.length === 0) return undefined;
  return `valid, but unknown to the hub: ${listNames(others)}. If hosts have a newer version than the hub, run \`rollcall secret adopt ${secret}\`. Otherwise check that no caller uses these credentials, and revoke them manually in the other system`;
}

function listNames(credentials: readonly UnknownCredential[]): string {
  const names = credentials.slice(0, NAMED).map(({ name }) => name);
  return names.join(', ') + (credentials.length > NAMED ? ' and more' : '');
}
