/** Items about programs that would keep the old version, because nothing gives them the new one. */
import { limits } from '../../limits.ts';
import { type HostScan, isExcluded, type Participant, retiringVersion } from '../model/participant.ts';
import { isSecondPass } from '../model/passes.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { isEvicted } from '../model/registry.ts';
import { hostOfParticipant } from './turnover.ts';

export interface ReaderEvidence {
  readonly participants: readonly Participant[];
  /** The secret is from before 0.6, and its operator has not opted in. */
  readonly hasOldSetup?: boolean;
}

interface ReaderItem {
  readonly who: string;
  readonly code: string;
  readonly place?: string;
  readonly warning?: string | undefined;
}

type Reader = NonNullable<HostScan['unconnected']>[number];

const OLD_SETUP =
  'The secret was created before Rollcall 0.6.0. To make this item stop rotations, set `unverified: stop` on the hub.';
const NAMED_READERS = 5;
/** A rotation can wait days for its new value. */
const RECENT_MS = 600_000;
const URGENT = 'A rotation with a deadline does not wait for this.';

/** Whether accept ends only after the hosts with systemd were searched. A deadline must leave hosts time to switch. */
export function awaitsReaders({ phase, reason, terms }: Rotation): boolean {
  return phase === 'accept' && reason !== 'leak' && terms.deadlineMs === null;
}

/**
 * Since when a search counts for the readers of this phase. Accept needs only the old version, so a search counts from
 * the rotation's start. The way back of a login relies on the search with which its first leg has ended observe.
 */
export function readersDueMs(rotation: Rotation): number {
  const { phase, startedAtMs, phaseStartedAtMs } = rotation;
  if (phase !== 'accept') return phaseStartedAtMs;
  if (isSecondPass(rotation)) return phaseStartedAtMs - limits.scanAgainMs;
  return Math.min(phaseStartedAtMs, Math.max(startedAtMs, phaseStartedAtMs - RECENT_MS));
}

/** In the phases of `searchedIn`, a listed copy is a blocker, so only the other readers are items. */
export function findReaderItems(
  rotation: Rotation,
  evidence: ReaderEvidence,
  searchedIn: readonly Phase[],
): ReaderItem[] {
  const { phase, excluded } = rotation;
  if (!['accept', 'observe', 'reverting'].includes(phase)) return [];
  const left = new Set(excluded);
  const hosts = evidence.participants.filter(
    ({ id, scan }) => !isExcluded(id, left) && scan !== null && scan.askedAtMs >= readersDueMs(rotation),
  );
  const counts = ({ version, isListed }: Reader): boolean =>
    version === retiringVersion(rotation) && !(isListed && searchedIn.includes(phase));
  const items = [...findNothingConnected(rotation, evidence), ...hosts.flatMap((one) => ofHost(one, counts, evidence))];
  return phase === 'accept' && !awaitsReaders(rotation) ? items.map((item) => ({ ...item, warning: URGENT })) : items;
}

/** From the last search. A unit whose name is now that of a service was probably connected since. */
export function predictReaderItems(secret: string, evidence: ReaderEvidence): ReaderItem[] {
  const ofHosts = evidence.participants.flatMap((host) => {
    const services = (host.tokenFiles ?? []).flatMap(({ programs = [] }) => programs.map(({ service }) => service));
    const isOpen = ({ name }: Reader): boolean =>
      !services.includes(name.replace(/^user:([^:]+):/, '$1-').replace(/\.service$/, ''));
    return ofHost(host, isOpen, evidence);
  });
  return [...findNothingConnected({ secret, excluded: [] }, evidence), ...ofHosts];
}

function ofHost(host: Participant, counts: (reader: Reader) => boolean, { hasOldSetup }: ReaderEvidence): ReaderItem[] {
  if (host.kind !== 'host' || host.isReleased || isEvicted(host)) return [];
  const readers = host.scan?.unconnected?.filter(counts) ?? [];
  const stopping = new Set(readers.flatMap(({ name, isGuess }) => (isGuess && hasOldSetup ? [] : name)));
  return [...Map.groupBy(readers, ({ name }) => stopping.has(name))].map(([stops, same]) => ({
    who: host.id,
    code: 'reader_unconnected',
    place: describeReaders(same),
    warning: stops ? undefined : OLD_SETUP,
  }));
}

/** It has no process ids, so an acceptance also fits the next rotation. */
function describeReaders(readers: readonly Reader[]): string {
  const names = [...new Set(readers.map(({ name }) => name))].sort();
  const [file] = readers.flatMap((reader) => reader.file ?? []).sort();
  if (names.length === 1 && file !== undefined) return `${names[0]}, from ${file}`;
  const more = names.length - NAMED_READERS;
  return `${names.slice(0, NAMED_READERS).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/**
 * Reports a secret, or a named group of hosts, that no program has. Without systemd, a host may have the agent as a
 * library, which needs no token file. A listener checks a token, but no login.
 */
function findNothingConnected(
  { secret, excluded }: Pick<Rotation, 'secret' | 'excluded'>,
  { participants, hasOldSetup }: ReaderEvidence,
): ReaderItem[] {
  const present = participants.filter((one) => !isEvicted(one) && !one.isReleased);
  if (!present.some(({ seesUnits }) => seesUnits)) return [];
  const isIssuer = ({ id }: Participant): boolean => id.startsWith('issuer:');
  const issuer = present.find(isIssuer);
  const connected = present.filter((one) =>
    one.kind === 'host'
      ? one.tokenFiles?.length !== 0 || (one.verifies === true && issuer === undefined)
      : one.kind === 'service' && !isIssuer(one),
  );
  const warning = hasOldSetup ? OLD_SETUP : undefined;
  if (connected.length === 0) return [{ who: secret, code: 'no_program', warning }];
  const left = new Set(excluded);
  const users = new Set(connected.map(({ id }) => hostOfParticipant(id)));
  // What a search has found has its own item or blocker.
  const isExplained = ({ id, scan }: Participant): boolean =>
    users.has(id) || issuer?.id === `issuer:${id}` || Boolean(scan?.copies.length || scan?.unconnected?.length);
  const named = present.filter(({ id, kind }) => kind === 'host' && !isExcluded(id, left));
  return [...Map.groupBy(named, ({ namedAs }) => namedAs)].flatMap(([who, hosts]) =>
    who === undefined || hosts.some(isExplained) ? [] : { who, code: 'host_unconnected', warning },
  );
}
