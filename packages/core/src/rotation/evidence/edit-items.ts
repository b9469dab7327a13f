/** Items about a service whose only running instance would load an untried edit at its restart. No previous version repairs that. */
import { limits } from '../../limits.ts';
import type { PendingEdit } from '../../run/programs.ts';
import { isExcluded, type Participant, serviceId } from '../model/participant.ts';
import type { Rotation } from '../model/phases.ts';

interface EditItem {
  readonly who: string;
  readonly code: 'edit_pending';
  readonly place: string;
  readonly warning: string | undefined;
}

const BY_FILE = 'The unit was connected with --restart-unit. To make this item stop rotations, connect it by its name.';
const LAST_DATE_MS = Date.UTC(9_999, 0);

/** A program with a list restarts once more after observe. */
export function findEditItems(
  { phase, excluded }: Pick<Rotation, 'phase' | 'excluded'>,
  participants: readonly Participant[],
): EditItem[] {
  if (phase !== 'accept' && phase !== 'observe') return [];
  const left = new Set(excluded);
  const running = participants
    .filter(({ kind, status, isReleased }) => kind === 'host' && status === 'active' && !isReleased)
    .flatMap(({ id: host, fresh, tokenFiles }) =>
      (tokenFiles ?? [])
        .filter(({ name }) => !isExcluded(serviceId(host, name), left))
        .flatMap(({ programs = [], hasList }) => programs.map((program) => ({ host, fresh, hasList, program }))),
    )
    .filter(({ program: { state } }) => state === 'up' || state === 'starting' || state === 'restarting');
  const online = Map.groupBy(
    running.filter(({ fresh }) => fresh),
    ({ program }) => program.service,
  );
  const items = running.flatMap(({ host, hasList, program: { id, service, pendingEdit } }): EditItem[] => {
    if (pendingEdit === undefined || (phase === 'observe' && hasList !== true)) return [];
    if (online.get(service)?.some((other) => other.host !== host || other.program.id !== id)) return [];
    const warning = pendingEdit.onlyWarns ? BY_FILE : undefined;
    return [{ who: host, code: 'edit_pending', place: describeEdit(pendingEdit), warning }];
  });
  return [...new Map(items.map((item) => [`${item.who} ${item.place}`, item])).values()];
}

/** It has the time, so that an acceptance does not cover an edit after the next restart. */
export function describeEdit({ unit, file, sinceMs }: PendingEdit): string {
  const time = new Date(Math.min(sinceMs, LAST_DATE_MS)).toISOString().slice(0, 19).replace('T', ' ');
  const since = `, since ${time} UTC)`;
  return `${unit} (${file}`.slice(0, limits.placeCharacters - since.length) + since;
}
