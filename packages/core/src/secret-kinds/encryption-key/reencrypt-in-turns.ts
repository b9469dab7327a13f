/** Each program re-encrypts its data and proves that it no longer needs the retiring version, one after another. */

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

/** Gives the turn to the next program that has not passed. Returns `progress` itself if nothing changes. */
export function nextTurn({ rotation, participants }: EndingView, progress: EndingProgress): EndingProgress {
  if (rotation.pausedBecause !== null) return progress;
  const all = listReencrypters(participants, rotation.excluded);
  const due = all.filter((one) => !hasFinished(one, progress));
  if (due.some((one) => hasTurn(one, progress))) return progress;
  const { host = '', program } = due.find((one) => one.program !== undefined) ?? {};
  if (program === undefined && progress.turn === undefined) return progress;
  const passed = [...Map.groupBy(all, dataOf)].flatMap(([data, own]) =>
    own.every((one) => resultOf(one, progress) === 'passed') ? data : [],
  );
  return { sinceMs: progress.sinceMs, passed, ...(program !== undefined && { turn: { host, program } }) };
}

function dataOf({ host, service }: OnHost): string {
  return serviceId(host, service);
}

export function awaitReencryption(
  { rotation, participants }: EndingView,
  progress: EndingProgress | undefined,
): Blocker[] {
  const ofSecret = ofRetiring(rotation);
  const all = listReencrypters(participants, rotation.excluded);
  // If the new version keeps the only program from starting, excluding that program is the only way to end the rollback.
  const isWaived = rotation.phase === 'reverting' && listReencrypters(participants, []).length > 0;
  if (all.length === 0 && !isWaived) return [{ ...ofSecret, code: 'reencryption_missing' }];
  return all
    .filter((one) => !hasFinished(one, progress))
    .map((one) => ({ ...ofSecret, who: one.host, tokenFile: one.tokenFile, ...whyUnfinished(one, progress) }));
}

/**
 * Returns the exclusions with which a rollback begins. If the rotation has excluded every program with data, those
 * exclusions end, because the rollback would otherwise remove the new version without any proof.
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

export function listReencrypters(participants: readonly Participant[], excluded: readonly string[]): OnHost[] {
  const left = new Set(excluded);
  return participants
    .filter((participant) => !isEvicted(participant))
    .flatMap(({ id: host, tokenFiles }) =>
      (tokenFiles ?? []).flatMap(({ name: tokenFile, reencrypters = [] }) =>
        reencrypters.map((one) => ({ ...one, host, tokenFile })),
      ),
    )
    .filter(({ host, tokenFile }) => !isExcluded(serviceId(host, tokenFile), left));
}

function hasTurn({ host, program }: OnHost, { turn }: EndingProgress): boolean {
  return turn?.host === host && turn.program === program;
}

/** A result from before the last writer had switched proves nothing. */
function resultOf(one: OnHost, progress: EndingProgress | undefined): Reencrypter['state'] {
  if (progress?.passed?.includes(dataOf(one))) return 'passed';
  return progress !== undefined && one.order === orderOf(progress.sinceMs) ? one.state : 'idle';
}

/** `unproven` is an unverified item instead of a blocker, so it waits for a person. */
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

/** If one instance of a service has data, each other one may have its own. */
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
