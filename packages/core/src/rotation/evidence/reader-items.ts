/**
 * Reports programs that would keep the old version after a rotation, because they are not connected to Rollcall and so
 * never receive the new version. The agents' searches find such "readers". This file also reports secrets and hosts
 * that have no connected program at all.
 *
 * The results are unverified items, which stop the rotation until an operator confirms them, unless they have a
 * `warning`.
 */
import { limits } from '../../limits.ts';
import { type HostScan, isExcluded, type Participant, retiringVersion } from '../model/participant.ts';
import { isSecondPass } from '../model/passes.ts';
import type { Phase, Rotation } from '../model/phases.ts';
import { isEvicted } from '../model/registry.ts';
import { hostOfParticipant } from './turnover.ts';

export interface ReaderEvidence {
  readonly participants: readonly Participant[];
  /**
   * The secret was created before 0.6, and its operator has not opted in to stricter rotations. Some items then only
   * warn.
   */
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
/** The maximum age of a search at the start of the accept phase. A rotation can wait days for its new value. */
const RECENT_MS = 600_000;
const URGENT = 'A rotation with a deadline does not wait for this.';

/**
 * Returns whether the rotation is in an accept phase that waits for a search of the hosts with systemd. A rotation
 * after a leak or with a deadline does not wait, because it must leave hosts time to switch.
 */
export function awaitsReaders({ phase, reason, terms }: Rotation): boolean {
  return phase === 'accept' && reason !== 'leak' && terms.deadlineMs === null;
}

/**
 * Returns the earliest time at which a search must have been requested to count in this phase. That is normally the
 * start of the phase.
 *
 * The accept phase looks only for the old version, so it also uses a search from up to ten minutes earlier within the
 * same rotation. The second pass of a database rotation reuses the search with which its first pass ended the observe
 * phase.
 */
export function readersDueMs(rotation: Rotation): number {
  const { phase, startedAtMs, phaseStartedAtMs } = rotation;
  if (phase !== 'accept') return phaseStartedAtMs;
  if (isSecondPass(rotation)) return phaseStartedAtMs - limits.scanAgainMs;
  return Math.min(phaseStartedAtMs, Math.max(startedAtMs, phaseStartedAtMs - RECENT_MS));
}

/**
 * Returns the items for unconnected readers in the phases `accept`, `observe` and `reverting`, and none in other
 * phases. In the phases listed in `searchedIn`, a listed copy is already a blocker, so only the other readers become
 * items.
 */
export function findReaderItems(
  rotation: Rotation,
  evidence: ReaderEvidence,
  searchedIn: readonly Phase[],
): ReaderItem[] {
  const { phase, excluded } = rotation;
  if (!['accept', 'observe', 'reverting'].includes(phase)) return [];
  const excludedIds = new Set(excluded);
  const hosts = evidence.participants.filter(
    ({ id, scan }) => !isExcluded(id, excludedIds) && scan !== null && scan.askedAtMs >= readersDueMs(rotation),
  );
  const isRelevant = ({ version, isListed }: Reader): boolean =>
    version === retiringVersion(rotation) && !(isListed && searchedIn.includes(phase));
  const items = [
    ...findNothingConnected(rotation, evidence),
    ...hosts.flatMap((one) => ofHost(one, isRelevant, evidence)),
  ];
  return phase === 'accept' && !awaitsReaders(rotation) ? items.map((item) => ({ ...item, warning: URGENT })) : items;
}

/**
 * Returns the items that a rotation would find, based on each host's last search. It leaves out a unit whose name is
 * now the name of a service, because that unit was probably connected since the search.
 */
export function predictReaderItems(secret: string, evidence: ReaderEvidence): ReaderItem[] {
  const ofHosts = evidence.participants.flatMap((host) => {
    const services = (host.tokenFiles ?? []).flatMap(({ programs = [] }) => programs.map(({ service }) => service));
    const isOpen = ({ name }: Reader): boolean =>
      !services.includes(name.replace(/^user:([^:]+):/, '$1-').replace(/\.service$/, ''));
    return ofHost(host, isOpen, evidence);
  });
  return [...findNothingConnected({ secret, excluded: [] }, evidence), ...ofHosts];
}

function ofHost(
  host: Participant,
  isRelevant: (reader: Reader) => boolean,
  { hasOldSetup }: ReaderEvidence,
): ReaderItem[] {
  if (host.kind !== 'host' || host.isReleased || isEvicted(host)) return [];
  const readers = host.scan?.unconnected?.filter(isRelevant) ?? [];
  const stopping = new Set(readers.flatMap(({ name, isGuess }) => (isGuess && hasOldSetup ? [] : name)));
  return [...Map.groupBy(readers, ({ name }) => stopping.has(name))].map(([stops, same]) => ({
    who: host.id,
    code: 'reader_unconnected',
    place: describeReaders(same),
    warning: stops ? undefined : OLD_SETUP,
  }));
}

/** Describes the readers without process ids, so that an operator's acceptance also matches in the next rotation. */
function describeReaders(readers: readonly Reader[]): string {
  const names = [...new Set(readers.map(({ name }) => name))].sort();
  const [file] = readers.flatMap((reader) => reader.file ?? []).sort();
  if (names.length === 1 && file !== undefined) return `${names[0]}, from ${file}`;
  const more = names.length - NAMED_READERS;
  return `${names.slice(0, NAMED_READERS).join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
}

/**
 * Returns `no_program` if no program is connected to the secret. Otherwise it returns `host_unconnected` for each host
 * or pool that an operator listed as a user of the secret, but that has no connected program.
 *
 * It reports nothing if no host has systemd, because such hosts may use the agent as a library, which needs no token
 * file. An agent's listener counts as a program for a token, but not for a login.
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
  const excludedIds = new Set(excluded);
  const users = new Set(connected.map(({ id }) => hostOfParticipant(id)));
  // Anything that a search has found already has its own item or blocker.
  const isExplained = ({ id, scan }: Participant): boolean =>
    users.has(id) || issuer?.id === `issuer:${id}` || Boolean(scan?.copies.length || scan?.unconnected?.length);
  const named = present.filter(({ id, kind }) => kind === 'host' && !isExcluded(id, excludedIds));
  return [...Map.groupBy(named, ({ namedAs }) => namedAs)].flatMap(([who, hosts]) =>
    who === undefined || hosts.some(isExplained) ? [] : { who, code: 'host_unconnected', warning },
  );
}
