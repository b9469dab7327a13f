/** How the versions of the master key differ from those of all other secrets. */
export interface VersionRules {
  readonly name: 'master' | 'token';
  /**
   * Hosts receive the value itself, so the secret has its own callers, verifiers and copies. Otherwise the value stays
   * in the hub, and every host receives keys derived from it.
   */
  readonly isShared: boolean;
  /**
   * The new version is current from the start of a rotation, and the previous one is accepted until a deadline.
   * Otherwise the phase decides which versions are accepted.
   */
  readonly hasGracePeriod: boolean;
  /** An old version can be disabled: verifiers still recognize it, and an operator can enable it again. */
  readonly keepsDisabledVersions: boolean;
  readonly canRollBack: boolean;
}

const master: VersionRules = {
  name: 'master',
  isShared: false,
  hasGracePeriod: true,
  keepsDisabledVersions: false,
  canRollBack: false,
};

const token: VersionRules = {
  name: 'token',
  isShared: true,
  hasGracePeriod: false,
  keepsDisabledVersions: true,
  canRollBack: true,
};

export function versionRulesOf(secret: string): VersionRules {
  return secret === 'master' ? master : token;
}
