/**
 * Decides, without I/O, whether a managed file changes now, and what the agent reports about it. A managed file is an
 * operator's own file in which the agent replaces a secret. `managed-destination.ts` calls this on each update.
 *
 * A holding is one number that encodes the version in a file, or two versions for a list of keys. An edition is the
 * file's content for one holding. While a running program's version is still accepted, the file keeps that version
 * until the program's restart begins, if the agent or a wrapper (`rollcall run`) restarts it.
 */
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
  /** The file's current content. */
  readonly content: Buffer;
  /** The versions that the hub tells this host to accept and send. */
  readonly held: FileAssignment;
  /** Returns whether the secondary file contains what this holding needs. Absent if there is no such file. */
  readonly isSecondaryCurrent?: ((holding: number, edition: Edition) => boolean) | undefined;
  /** Whether the hub has confirmed the assignment. */
  readonly isConfirmed: boolean;
  /** The holding that the agent last left in the file. */
  readonly left: number | undefined;
  /** What wrappers state about this file: the holding that a program has read, or is waiting for. */
  readonly claims: readonly Claim[];
  readonly units?: UnitNeeds | undefined;
  /** Whether the agent restarts the program, and whether that begins now. */
  readonly restart: 'never' | 'later' | 'now';
}

/**
 * What the connected units need from a file that they read. These are systemd services that the agent restarts after a
 * change.
 */
export interface UnitNeeds {
  /** The holdings with which they are about to restart. */
  readonly awaits: readonly number[];
  /** Whether a daemon is running, in which case the file changes only during its restart slot. */
  readonly isRunning: boolean;
  /** The agent is restarting a daemon, which may save its configuration with the old version when it stops. */
  readonly isRestarting?: boolean;
}

export interface FilePlan extends Edition {
  /**
   * `repair` means that the file no longer contains the holding that the agent left there, although that holding is
   * still accepted.
   */
  readonly action: 'nothing' | 'write' | 'repair';
  readonly holding: number;
}

/**
 * Chooses the holding that the file should contain now, and returns its content with the action to take. Returns
 * `token_file_newer` if the agent had written a newer version than the hub knows, which must not be overwritten.
 *
 * Throws `facts.error` if the chosen holding cannot be written. Throws `facts.blocker` if a write would be incomplete,
 * as long as the file's last version is still accepted.
 */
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
  // Once the last version is no longer accepted, write anyway: a program may work with only some settings updated,
  // which is better than none.
  if (facts.blocker && last !== undefined && holdsOnly(last, accepted)) throw facts.blocker;
  const isRepair = left !== undefined && byHolding.has(left) && !present.includes(left);
  return { ...edition, holding, action: isRepair ? 'repair' : 'write' };
}

/**
 * Expresses the needs of the units as claims. `last` is `undefined` during the restart of the file's own program, when
 * other running units must not delay the write.
 */
function claimsOfUnits(needs: UnitNeeds | undefined, last: number | undefined): Claim[] {
  return [
    ...(needs?.awaits ?? []).map((version): Claim => ({ kind: 'awaits', version, id: 0 })),
    ...(needs?.isRunning && last !== undefined ? [{ kind: 'reads', version: last, id: 0 } as const] : []),
  ];
}

/**
 * Returns the state to report after the plan has been carried out:
 * - `drifted`: the file was reverted so often that the agent has reached its hourly limit of restarts for repairs.
 * - `unreloaded`: the agent must still reload or restart the program.
 * - `reloaded`: the file contains the version to send, and no reload is due.
 * - `unwritten`: the file keeps another version for now, because of a wrapper or a connected unit.
 */
export function describeFile(
  { byHolding, held, claims, restart }: FileFacts,
  { holding, content, copies }: FilePlan,
  isReloadDue: boolean,
  repairRestarts: number,
): Partial<TokenFileState> {
  const isRestartDue = isReloadDue && restart !== 'never' && holding === wantedOf(held);
  if (isRestartDue && repairRestarts >= REPAIR_RESTARTS_PER_HOUR)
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

/**
 * Returns whether a rotation still has to write the file: it lacks the version to send, or a newer version is already
 * accepted.
 */
export function awaitsChange(held: FileAssignment, { holding }: FilePlan): boolean {
  return holding !== wantedOf(held) || held.accept.some(({ version }) => version > held.send);
}

/**
 * Returns whether only an edit of the file can change what the agent does and reports. That is not so while two
 * versions are accepted, or for a signing or encryption key, because the result then also depends on the file's
 * programs.
 */
export function dependsOnlyOnFile(held: Assignment | undefined): boolean {
  return held?.accept.length === 1 && held.isKey !== true;
}

/**
 * Returns the holding that the file should end up with: the version to send, plus the other accepted version if the
 * file keeps both.
 */
export function wantedOf(held: FileAssignment): number {
  const { send, accept } = held;
  return holdingOf(send, listOf(held) && accept.find(({ version }) => version !== send)?.version);
}
