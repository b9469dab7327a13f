/** The services whose requests pass through a wrapper or front, which checks the secret for them. */
import { type Participant, serviceId } from '../model/participant.ts';
import { isEvicted } from '../model/registry.ts';

/** The services whose wrapper verifies each accepted version for them. */
export function listWrapped(participants: readonly Participant[]): string[] {
  return participants.filter((one) => one.wrapper !== undefined && !isEvicted(one)).map(({ id }) => id);
}

/** The managed files whose daemons all have a front that checks this secret for them. */
export function listFronted(participants: readonly Participant[]): string[] {
  const wrapped = new Set(listWrapped(participants));
  return participants.flatMap(({ id, tokenFiles }) =>
    (tokenFiles ?? []).flatMap(({ name, programs = [] }) => {
      const isFronted = programs.every((one) => wrapped.has(serviceId(id, one.service)));
      return programs.length > 0 && isFronted ? serviceId(id, name) : [];
    }),
  );
}
