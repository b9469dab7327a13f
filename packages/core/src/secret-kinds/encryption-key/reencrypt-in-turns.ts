/**
 * Schedules re-encryption during the rotation of an encryption key, and reports what is still outstanding.
 *
 * A re-encrypter is a program that was started with `--reencrypt` and `--verify` commands. One at a time, each
 * re-encrypts its data and then proves with `--verify` that it no longer needs the retiring version (the old key or, in
 * a rollback, the new key). `progress.turn` identifies the program that may run its commands now.
 */

import type { Item } from '../../rotation/evidence/unverified-item.ts';
import type { Blocker, Reason } from '../../rotation/model/blocker.ts';
import { isExcluded, type Participant, serviceId } from '../../rotation/model/participant.ts';
import { isEvicted } from '../../rotation/model/registry.ts';
import { orderOf, type Reencrypter } from '../../run/reencryption.ts';
import { mayLoseKey } from '../../uses/key-gate.ts';
import { ofRetiring } from '../keys/key-ending.ts';
import type { NamedFile } from '../keys/key-items.ts';
import type { EndingProgress, EndingView } from '../kind.ts';

type OnHost = Reencrypter & { readonly host: string; readonly tokenFile: string };

/**
 * Returns the progress with `turn` set to the next running program that has not finished, or without `turn` if there is
 * none. It also records the services that have passed. Returns `progress` itself if nothing changes: while the rotation
 * is paused, and while the program that has `turn` is unfinished, even if its commands have failed.
 */
export function nextTurn({ rotation, participants }: EndingView, progress: EndingProgress): EndingProgress {
  if (rotation.pausedBecause !== null) return progress;
  const all = listReencrypters(participants, rotation.excluded);
  const due = all.filter((one) => !hasFinished(one, progress));
  if (due.some((one) => hasTurn(one, progress))) return progress;
  const { host = '', program } = due.find((one) => one.program !== undefined) ?? {};
  if (program === undefined && progress.turn === undefined) return progress;
  const passed = [...Map.groupBy(all, dataOf)].flatMap(([data, instances]) =>
    instances.every((one) => resultOf(one, progress) === 'passed') ? data : [],
  );
  return { sinceMs: progress.sinceMs, passed, ...(program !== undefined && { turn: { host, program } }) };
}

/** Returns `HOST/SERVICE`, which identifies the data that a program re-encrypts. */
function dataOf({ host, service }: OnHost): string {
  return serviceId(host, service);
}

/**
 * Returns a blocker for each program that has not finished re-encrypting. If there is no re-encrypter that is not
 * excluded, it returns the blocker `reencryption_missing`, except in a rollback from which all of them are excluded.
 */
export function awaitReencryption(
  { rotation, participants }: EndingView,
  progress: EndingProgress | undefined,
): Blocker[] {
  const ofSecret = ofRetiring(rotation);
  const all = listReencrypters(participants, rotation.excluded);
  // If the new version keeps the only program from starting, the rollback can finish only by excluding that program.
  const isWaived = rotation.phase === 'reverting' && listReencrypters(participants, []).length > 0;
  if (all.length === 0 && !isWaived) return [{ ...ofSecret, code: 'reencryption_missing' }];
  return all
    .filter((one) => !hasFinished(one, progress))
    .map((one) => ({ ...ofSecret, who: one.host, tokenFile: one.tokenFile, ...whyUnfinished(one, progress) }));
}

/**
 * Returns the exclusions with which a rollback begins. They are normally those of the rotation. If the rotation has
 * excluded every re-encrypter, the exclusions of those programs and their hosts are dropped, because the rollback would
 * otherwise remove the new version without any proof.
 */
export function keepExclusionsInRollback(
  participants: readonly Participant[],
  excluded: readonly string[],
): readonly string[] {
  if (listReencrypters(participants, excluded).length > 0) return excluded;
  const withData = listReencrypters(participants, []).flatMap(({ host, tokenFile }) => [
    host,
    serviceId(host, tokenFile),
  ]);
  return excluded.filter((id) => !withData.includes(id));
}

/** Lists the re-encrypters, running or stopped, except those on evicted hosts and those that are excluded. */
export function listReencrypters(participants: readonly Participant[], excluded: readonly string[]): OnHost[] {
  const excludedIds = new Set(excluded);
  return participants
    .filter((participant) => !isEvicted(participant))
    .flatMap(({ id: host, tokenFiles }) =>
      (tokenFiles ?? []).flatMap(({ name: tokenFile, reencrypters = [] }) =>
        reencrypters.map((one) => ({ ...one, host, tokenFile })),
      ),
    )
    .filter(({ host, tokenFile }) => !isExcluded(serviceId(host, tokenFile), excludedIds));
}

function hasTurn({ host, program }: OnHost, { turn }: EndingProgress): boolean {
  return turn?.host === host && turn.program === program;
}

/**
 * Returns a program's result for the current wait. A result from an earlier request counts as `idle`, because it proves
 * nothing if another process could still encrypt with the retiring version afterward.
 */
function resultOf(one: OnHost, progress: EndingProgress | undefined): Reencrypter['state'] {
  if (progress?.passed?.includes(dataOf(one))) return 'passed';
  return progress !== undefined && one.order === orderOf(progress.sinceMs) ? one.state : 'idle';
}

/**
 * Returns whether a program no longer blocks the phase. `unproven` (`--verify` succeeds with either key) counts as
 * finished, because `findUncoveredData` reports it as an unverified item that an operator must confirm.
 */
function hasFinished(one: OnHost, progress: EndingProgress | undefined): boolean {
  const proof = resultOf(one, progress);
  return proof === 'unproven' || mayLoseKey('declared', { by: 'rotation', proof });
}

function whyUnfinished(one: OnHost, progress: EndingProgress | undefined): Reason {
  const place = one.service;
  const result = resultOf(one, progress);
  if (one.program === undefined) return { code: 'reencryption_stopped', place };
  if (result === 'failed') return { code: 'reencryption_failed', place };
  if (result === 'incomplete') return { code: 'old_key_needed', place };
  return {
    code: progress !== undefined && hasTurn(one, progress) ? 'reencryption_running' : 'reencryption_pending',
    place,
  };
}

/**
 * Returns unverified items for data that may still need the retiring version. `reencryption_partial` reports an
 * instance without the commands whose service has them elsewhere, because each instance may have its own data.
 * `reencryption_unproven` reports a program whose `--verify` succeeds with either key.
 */
export function findUncoveredData(files: readonly NamedFile[]): Item[] {
  const withData = new Set(files.flatMap(({ reencrypters = [] }) => reencrypters.map(({ service }) => service)));
  return files.flatMap(({ who, programs = [], reencrypters = [] }) => {
    const skipped = programs.filter(
      ({ service }) => withData.has(service) && !reencrypters.some((one) => one.service === service),
    );
    const unproven = reencrypters.filter(({ state }) => state === 'unproven');
    return [
      ...skipped.map(({ service: place }) => ({ who, code: 'reencryption_partial', place })),
      ...unproven.map(({ service: place }) => ({ who, code: 'reencryption_unproven', place })),
    ];
  });
}
