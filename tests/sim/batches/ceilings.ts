/**
 * The highest exempt share of each check, in percent, by scenario. A check without an entry may never be exempt. Before you raise
 * a ceiling, find out why the share rose: an exemption also lasts longer if the product fails to repair a host.
 */
export type Ceilings = Readonly<Record<string, number>>;

const withoutExemptions: Ceilings = { containment: 0 };

export const ceilings: Readonly<Record<string, Ceilings>> = {
  fleet: {
    calls: 50,
    containment: 28,
    convergence: 60,
    'master key lockout': 50,
    'proof by use': 12,
    'token convergence': 65,
    'unverified items': 25,
  },
  certificates: { 'master key lockout': 35, 'trust before signing': 10 },
  replicas: {
    calls: 60,
    containment: 40,
    convergence: 45,
    'master key lockout': 50,
    'proof by use': 35,
    'token convergence': 70,
    'trust before signing': 10,
  },
  // Two of three seeds exclude one of the two hosts.
  verified: { containment: 45 },
  restores: { calls: 45, containment: 15, convergence: 0, 'proof by use': 10, 'token convergence': 35 },
  'lost-leak': { calls: 55, containment: 15, convergence: 0, 'proof by use': 0, 'token convergence': 0 },
  issuers: { 'calls to the vendor': 5 },
  'reverted-hosts': withoutExemptions,
  'hidden-callers': withoutExemptions,
  'worst-case-callers': withoutExemptions,
  unattended: withoutExemptions,
  wakeups: withoutExemptions,
  rehearsals: withoutExemptions,
  keys: { 'restarts after a failure': 5 },
  'key-absences': { containment: 5 },
  'key-commands': {
    containment: 2,
    'end of a version': 15,
    'last healthy instance': 20,
    'restart budget': 20,
    'restarts after a failure': 5,
  },
  units: {
    containment: 5,
    drain: 40,
    'end of a version': 35,
    'failed reload': 15,
    'held requests': 55,
    'restart budget': 40,
  },
  cutovers: { containment: 3, 'end of a version': 25, 'set command first': 10 },
  restarts: {
    containment: 2,
    'end of a version': 15,
    'last healthy instance': 20,
    'restart budget': 20,
    'restarts after a failure': 5,
  },
};
