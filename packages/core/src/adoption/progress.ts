/**
 * Builds the notes about a rotation that the agent publishes as Kubernetes Events on an "adopted" Secret, which is one
 * whose value the hub has taken over and rotates. Everyone who can read the namespace's Events sees them, so the notes
 * give details only about problems that concern this Secret or its namespace.
 */

import { formatText } from '../remedies/fill.ts';
import { type Text, text } from '../remedies/remedy.ts';
import { onHub, SECRET, WITH_REASON } from '../remedies/steps.ts';
import { isRunning, type Phase, type Rotation } from '../rotation/model/phases.ts';
import type { Problem } from '../wording/problem.ts';
import { describeProblem, fillFacts } from '../wording/problems.ts';
import { splitUri, tokenFileNameOf } from './places.ts';

/** The content of one Kubernetes Event. */
export interface Note {
  readonly reason: string;
  /** Identifies the situation. It stays the same while the situation lasts, even if a time in `text` changes. */
  readonly key: string;
  readonly text: string;
  /** If set, the Event is a warning, and is published only after the situation has lasted this long. */
  readonly warnAfterMs?: number;
}

/** A problem that keeps the rotation from advancing. `who` is the affected host or service. */
export type HoldingItem = Omit<Problem, 'names'> & { readonly who: string };

export interface Progress {
  readonly rotation: Pick<Rotation, 'id' | 'secret' | 'phase' | 'from' | 'to'>;
  /**
   * The problems that need an operator. Empty if the rotation only waits for an operator to advance it, and absent if
   * it needs no operator.
   */
  readonly holding?: readonly HoldingItem[] | undefined;
}

/** The maximum number of notes for one Secret. */
export const NOTES_PER_STORE = 6;
export const NOTE_CHARACTERS = 1_000;
/** How many heartbeats a blocker must last before it is reported. Probes fail briefly while pods are replaced. */
const SETTLE_HEARTBEATS = 6;

const meanings: Readonly<Record<Phase, string>> = {
  planned: 'The new version does not exist yet.',
  accept: 'Servers that check the secret start to accept the new version.',
  switch: 'Callers switch to the new version.',
  observe: 'The hub waits until nothing uses the old version.',
  disable: 'Servers that check the secret stop accepting the old version.',
  reverting: 'Callers return to the old version.',
  withdrawing: 'Servers that check the secret stop accepting the new version.',
  done: 'The old version is disabled.',
  rolled_back: 'The old version stays in use.',
};

const ADD_PROBE =
  'If pods check the token, annotate their Secret with rollcall/accept=KEY:SEPARATOR and rollcall/probe=SERVICE/PATH.';
const ONE_TOKEN = 'A program that accepts only one token needs a wrapper: see docs/guides/run-in-a-pod.md.';

/**
 * Advice for Kubernetes, by problem code. It replaces the standard advice, which is usually to edit the agent's
 * configuration.
 */
const fixes: Readonly<Record<string, Text>> = {
  no_service: text`${ADD_PROBE} ${ONE_TOKEN}`,
  probe_missing: text`${ADD_PROBE} Each such Service needs its own Secret. If the unprobed pods only send the token, say so with rollcall/send=KEY. ${ONE_TOKEN}`,
  version_rejected: text`The pods must accept every token in the Secret key that rollcall/accept specifies. If they read a header other than X-Node-Token, set rollcall/header. ${ONE_TOKEN}`,
  list_missing: text`Annotate the Secret with rollcall/accept=KEY:FORMAT, where KEY holds the list of additional keys that the program accepts. Each container that reads either the current key or that list must read both, and at least one pod or CronJob must do so.`,
  usage_unreported: text`To report callers, wrap the program: see docs/guides/run-in-a-pod.md. To rely on the scan for copies of the secret instead, an operator runs ${onHub('rotation accept', SECRET, 'usage_unreported', '--for', 'all', ...WITH_REASON)}.`,
};

/**
 * Returns the notes for the Secret at `uri`: one for the rotation's phase or result, and a warning for each problem
 * that concerns this Secret, up to `NOTES_PER_STORE` in total. All other problems share one warning without details.
 * `writers` contains the id of the agent's host, and its `pool:NAME`.
 */
export function describeProgress(
  { rotation, holding }: Progress,
  { uri, writers }: { readonly uri: string; readonly writers: readonly string[] },
  { nowMs, heartbeatMs }: { readonly nowMs: number; readonly heartbeatMs: number },
): Note[] {
  const { id, secret, phase, from, to } = rotation;
  const title = `The rotation of ${secret} from version ${from} to ${to}`;
  const key = `${id} ${phase}`;
  if (!isRunning(rotation as Rotation)) {
    const [reason, end] = phase === 'done' ? ['RotationDone', 'is done'] : ['RotationRolledBack', 'was rolled back'];
    return [{ reason, key, text: `${title} ${end}. ${meanings[phase]}` }];
  }
  const blocked = (about: string, text: string): Note => ({
    reason: 'RotationBlocked',
    key: `${key} ${about}`.slice(0, NOTE_CHARACTERS),
    text: `The rotation of ${secret} is blocked in phase ${phase}. ${text}`.slice(0, NOTE_CHARACTERS),
    warnAfterMs: SETTLE_HEARTBEATS * heartbeatMs,
  });
  const notes: Note[] = [{ reason: 'RotationPhase', key, text: `${title} is in phase ${phase}. ${meanings[phase]}` }];
  if (holding === undefined) return notes;
  if (holding.length === 0)
    return [...notes, blocked('ready', `An operator must run \`rollcall rotation advance ${secret}\`.`)];

  const isOwn = concerns(uri, writers);
  const own = holding.filter(isOwn);
  for (const { more: _elsewhere, ...item } of own.slice(0, NOTES_PER_STORE - 2)) {
    const problem = { ...item, names: [item.who] };
    const { cause, advice } = describeProblem(problem, secret);
    const inCluster = fixes[item.code];
    const template = `${cause} ${inCluster === undefined ? advice : formatText(inCluster, { secret })}`;
    notes.push(
      blocked([item.code, item.problem, item.place, item.address].join(), fillFacts(template, problem, secret, nowMs)),
    );
  }
  if (own.length === holding.length) return notes;
  const elsewhere = `The cause is not this Secret. An operator can see the cause with \`rollcall rotation status ${secret}\`.`;
  return [...notes, blocked('elsewhere', elsewhere)];
}

/**
 * Returns a test for whether a problem concerns this Secret or its namespace, and so may be described in its Events.
 */
function concerns(uri: string, writers: readonly string[]): (item: HoldingItem) => boolean {
  const { namespace } = splitUri(uri);
  const name = tokenFileNameOf(uri);
  return ({ who, code, tokenFile, place, address }) => {
    if (address !== undefined) return address.startsWith(`${namespace}/`);
    if (code === 'copy_found') return place?.startsWith(`kubernetes://${namespace}/`) === true;
    return (
      code === 'no_service' || writers.some((one) => who === `${one}/${name}` || (who === one && tokenFile === name))
    );
  };
}
