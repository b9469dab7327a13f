/** A verifier may report a use while the hub visits other hosts, so its evidence is read only when a rule asks for it. */
import type { Participant } from '@rollcall/core/rotation';

type Facts = Omit<Participant, 'evidence'> & { readonly readEvidence: () => Participant['evidence'] };

/** All participants share this getter. V8 creates and reads objects several times slower if each has a different getter. */
const evidence = {
  enumerable: true,
  get(this: Facts): Participant['evidence'] {
    return this.readEvidence();
  },
};

export function withLiveEvidence(facts: Facts): Participant {
  return Object.defineProperty(facts as Facts & Participant, 'evidence', evidence);
}
