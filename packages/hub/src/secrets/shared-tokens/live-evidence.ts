/** A verifier may report a use while the hub visits other hosts, so its evidence is read only when a rule asks for it. */
import type { Participant } from '@rollcall/core/rotation';

type Facts = Omit<Participant, 'evidence'> & { readonly readEvidence: () => Participant['evidence'] };

/** With a getter of its own, each participant would be a hash table in V8, and several times slower to create and read. */
const evidence = {
  enumerable: true,
  get(this: Facts): Participant['evidence'] {
    return this.readEvidence();
  },
};

export function withLiveEvidence(facts: Facts): Participant {
  return Object.defineProperty(facts as Facts & Participant, 'evidence', evidence);
}
