/** Decides whether a managed file changes now, and what the agent reports about it. */
import { chooseHolding } from '@rollcall/core/internal/managed-files';
import { type Claim, holdingOf, holdsOnly, versionIn } from '@rollcall/core/internal/run';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import { REPAIR_RESTARTS_PER_HOUR } from '@rollcall/restarts/internal/units';
import type { TokenFileState } from '../state/token-file-state.ts';
import { highestKnownToHub } from '../token-files/plan-token-file.ts';
import type { Edition, Editions } from './edit-file.ts';
import { type FileAssignment, listOf } from './secondary.ts';

export interface FileFacts extends Editions {
  readonly content: Buffer;
  readonly held: FileAssignment;
  /** Returns whether the secondary file contains what this holding needs. Absent if there is no such file. */
  readonly isSecondaryCurrent?: ((holding: number, edition: Edition) => boolean) | undefined;
  readonly isConfirmed: boolean;
  /** The holding that the agent last left in the file. */
  readonly left: number | undefined;
  readonly claims: readonly Claim[];
  readonly units?: UnitNeeds | undefined;
  /** Whether the agent restarts the program, and whether that begins now. */
  readonly restart: 'never' | 'later' | 'now';
}

/** What the connected units that read a file need of it. */
export interface UnitNeeds {
  /** The holdings with which they are about to restart. */
  readonly awaits: readonly number[];
  /** A daemon runs, so the file changes only in a turn. */
  readonly isRunning: boolean;
  /** The agent is restarting a daemon, which may save its configuration with the old version when it stops. */
  readonly isRestarting?: boolean;
}

export interface FilePlan extends Edition {
  readonly action: 'nothing' | 'write' | 'repair';
  readonly holding: number;
}

/** Throws if the file cannot take the version that is due. */
export function planFile(facts: FileFacts): FilePlan | 'token_file_newer' {
  const { byHolding, held, left, restart } = facts;
  const inPrimary = [...byHolding].filter(([, { content }]) => content.equals(facts.content));
  const present = inPrimary.filter((entry) => facts.isSecondaryCurrent?.(...entry) ?? true).map(([one]) => one);
  const accepted = held.accept.map(({ version }) => version);
  // A restored hub or state may have lost the version that the fleet uses.
  const highest = Math.max(...accepted, highestKnownToHub(held, facts.isConfirmed));
  if (inPrimary.length === 0 && versionIn(left ?? 0) > highest) return 'token_file_newer';

  const last = left ?? present[0] ?? inPrimary[0]?.[0];
  const claims = [...facts.claims, ...claimsOfUnits(facts.units, restart === 'now' ? undefined : last)];
  const holding = chooseHolding({ accepted, wanted: wantedOf(held), last, claims, awaitsRestart: restart === 'later' });
  const edition = byHolding.get(holding);
  if (edition === undefined) throw facts.error as Error;
  if (present.includes(holding)) return { ...edition, holding, action: 'nothing' };
  // A program may work with some of its places, which is better than none once their version has ended.
  if (facts.blocker && last !== undefined && holdsOnly(last, accepted)) throw facts.blocker;
  const isRepair = left !== undefined && byHolding.has(left) && !present.includes(left);
  return { ...edition, holding, action: isRepair ? 'repair' : 'write' };
}

/** `last` is absent in the turn of the file's own program, for which the units must not hold the file back. */
function claimsOfUnits(needs: UnitNeeds | undefined, last: number | undefined): Claim[] {
  return [
    ...(needs?.awaits ?? []).map((version): Claim => ({ kind: 'awaits', version, id: 0 })),
    ...(needs?.isRunning && last !== undefined ? [{ kind: 'reads', version: last, id: 0 } as const] : []),
  ];
}

/** After the plan has been carried out. */
export function describeFile(
  { byHolding, held, claims, restart }: FileFacts,
  { holding, content, copies }: FilePlan,
  isReloadDue: boolean,
  repairRestarts: number,
): Partial<TokenFileState> {
  if (isReloadDue && restart !== 'never' && holding === wantedOf(held) && repairRestarts >= REPAIR_RESTARTS_PER_HOUR)
    return { state: 'drifted', problem: 'managed_file_reverted' };
  const isCurrent = byHolding.get(wantedOf(held))?.content.equals(content) === true;
  const isWrapped = claims.some(({ kind }) => kind === 'reads');
  const isDue = isReloadDue || (!isCurrent && restart !== 'never' && !isWrapped);
  const live = held.accept.find(({ version }) => version === versionIn(holding))?.value;
  return {
    state: isDue ? 'unreloaded' : isCurrent ? 'reloaded' : 'unwritten',
    version: versionIn(holding),
    live: live instanceof SecretBytes ? live : null,
    // The token file of a wrapper reports whether its program has the list.
    ...(held.isKey && {
      hasList: isWrapped || (held.list !== undefined && (!held.list.variable || copies.some(({ isList }) => isList))),
    }),
  };
}

/** Whether a rotation still has to write the file. */
export function awaitsChange(held: FileAssignment, { holding }: FilePlan): boolean {
  return holding !== wantedOf(held) || held.accept.some(({ version }) => version > held.send);
}

/**
 * Whether only an edit can change what the agent does with the file and reports. With two versions, that also depends on
 * its programs, and so does whether they have the list of a key.
 */
export function dependsOnlyOnFile(held: Assignment | undefined): boolean {
  return held?.accept.length === 1 && held.isKey !== true;
}

export function wantedOf(held: FileAssignment): number {
  const { send, accept } = held;
  return holdingOf(send, listOf(held) && accept.find(({ version }) => version !== send)?.version);
}
