/**
 * Plans how the agent takes over one of the operator's files, for `rollcall service connect`. In such a managed file,
 * the agent replaces the secret only in approved settings, which the code calls places.
 *
 * Each copy of a secret in the file gets a verdict: `place` (the agent updates it), `skipped` (left unchanged), or
 * `undecided` (the operator must choose with `--place` or `--skip`). The plan contains the drop-ins of the agent's
 * configuration that record these decisions. Nothing here writes a file.
 */

import { resolve } from 'node:path';
import type { Choices, EvaluatedCopy, HeldSecret, Proposal } from '@rollcall/agent/internal/managed-files';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { type Approval, hasOnlyUsers, namesHash, type Secondary, valueIn } from '@rollcall/core/internal/managed-files';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { withApproval } from '@rollcall/protocol/internal/managed-files';
import type { ConfigFile } from '../../config/config-files.ts';
import { type AgentSetup, findDropIn, readStatus, tokenFilesOf } from '../../services/local-agent.ts';
import { formatDropIn, validate } from '../../services/plan-service.ts';
import type { Settings } from '../../services/settings.ts';
import { usageError } from '../../usage-error.ts';
import type { Context } from '../../verb.ts';
import type { PlannedSecondary } from '../find/find-unit.ts';
import { readHeldSecrets } from '../find/held-secrets.ts';
import { realPathOf } from '../find/read-unit.ts';
import { isSandboxed } from '../records/agent-sandbox.ts';
import { entriesOf, entryNameOf, withSecondary } from '../records/managed-entries.ts';

export interface WantedFile extends Omit<Choices, 'former'> {
  readonly path: string;
  /** The secrets to manage. Defaults to each of this host's secrets that the file contains. */
  readonly secrets?: readonly string[] | undefined;
  readonly allowTrackedFile?: boolean | undefined;
  /** How to reload the file's program. Without any settings, a file that is already managed keeps its current ones. */
  readonly settings?: Settings | undefined;
  /** A new location for the server's second token. Without it, a file that is already managed keeps its current one. */
  readonly plannedSecondary?: PlannedSecondary | undefined;
}

export interface ManagedFilePlan {
  /** The file's real path, without symbolic links. */
  readonly path: string;
  /** The secrets that the agent will update in the file. Empty if every copy is skipped. */
  readonly secrets: readonly string[];
  readonly copies: readonly (Pick<EvaluatedCopy, 'name' | 'line' | 'verdict'> & { readonly secret: string })[];
  /** The secrets for which the file has a separate setting for the list of versions. */
  readonly withList: readonly string[];
  /** The names of the skipped settings, including those that no longer contain a version of the secret. */
  readonly skipped: readonly string[];
  /** `copies` with all their details. They include the secret values, so never print them whole. */
  readonly judged: readonly (EvaluatedCopy & { readonly secret: string })[];
  /** The hint that tells the operator how to decide the undecided copies, or `undefined` if there are none. */
  readonly question: string | undefined;
  /** Which notices to show the operator with the plan. */
  readonly remarks: Readonly<Record<'maySkip' | 'changesPlaces' | 'isBehindLink' | 'restartsAgent', boolean>>;
  /** The approved settings of each secret that has any. */
  readonly approvals: ReadonlyMap<string, Approval>;
  /** The drop-ins that must be written. Those that are already up to date are omitted. */
  readonly dropIns: readonly ConfigFile[];
}

/**
 * Returns the plan for one file, without changing anything. Throws `usage` for conflicting options, or:
 * - `managed_file_no_copy` if the file contains none of the secrets outside comments.
 * - `managed_file_ambiguous` if a secret has undecided copies and no approved one, or two secrets match one setting.
 * - `managed_file_tracked` if Git tracks the file, or may do so, and `allowTrackedFile` is not set.
 * - `managed_file_agent_too_old` or `managed_file_in_use` if the running agent or a wrapper would not follow the plan.
 * - any error that the agent would report when it edits the file.
 */
export async function planManagedFile(
  context: Context,
  setup: AgentSetup,
  wanted: WantedFile,
): Promise<ManagedFilePlan> {
  return planForSecrets(context, setup, wanted, await readHeldSecrets(context, setup));
}

/** Like `planManagedFile`, for a caller that already has `all`, the secrets of this host. */
export async function planForSecrets(
  context: Context,
  setup: AgentSetup,
  wanted: WantedFile,
  all: readonly HeldSecret[],
): Promise<ManagedFilePlan> {
  const { secrets: named, allowTrackedFile = false, settings = {} } = wanted;
  const path = await realPathOf(context, resolve(wanted.path));
  const held = all.filter(({ secret }) => named?.includes(secret) ?? true);
  const { askGit, inspectFile } = await import('@rollcall/agent/internal/managed-files');
  const found = new Map<string, Proposal>();
  for (const one of held) {
    const entry = entriesOf(setup, path).find(({ secret }) => secret === one.secret);
    // Repeating a command raises no new question about a file that is already managed.
    const beside = entry && wanted.skip === undefined ? [] : wanted.beside;
    const assignment = { ...one.assignment, secondary: secondaryOf(setup, { ...wanted, path }, one.secret) };
    const proposal = await inspectFile(
      path,
      { ...one, assignment },
      {
        ...wanted,
        former: entry?.approval,
        beside,
      },
    ).catch((error: unknown) => {
      throw isRollcallError(error) ? new RollcallError(error.code, { file: path, ...error.details }) : error;
    });
    if (proposal.copies.every(({ isComment }) => isComment)) continue;
    if (!hasPlace(proposal)) assertLeftOut(path, proposal, entry !== undefined);
    found.set(one.secret, proposal);
  }
  const hint =
    'Check the path, and that `rollcall agent status` lists the secret. A hash must be bcrypt, apr1 or SHA-256.';
  if (found.size === 0) throw new RollcallError('managed_file_no_copy', { file: path, hint });
  const managed = entriesOf(setup, path).map(({ secret }) => secret);
  const placed = [...found].filter(([, proposal]) => hasPlace(proposal));
  assertOneSecretEach(setup, path, all, found);
  // After a package upgrade, the older agent may still be running.
  if ([...found.values()].some(needsPlaces) && !(await readStatus(context, setup.stateDir)).honorsPlaces)
    throw new RollcallError('managed_file_agent_too_old', { file: path });
  // A tracked file is allowed if only a login's user name is managed in it. That is not a secret, and the agent repairs
  // it if a checkout restores the old name.
  const hasSecret = placed.some(([, { approval }]) => !hasOnlyUsers(approval.places));
  const git =
    allowTrackedFile || !hasSecret || entriesOf(setup, path).some((one) => !hasOnlyUsers(one.approval?.places))
      ? 'untracked'
      : askGit(path);
  const cause = git === 'unknown' && { cause: 'it is in a repository, and Git does not report whether it is tracked' };
  if (git !== 'untracked') throw new RollcallError('managed_file_tracked', { file: path, ...cause });

  assertRestartable(setup, path, settings);
  const dropIns: ConfigFile[] = [];
  for (const [secret, proposal] of placed) {
    const changed = await planDropIn(context, setup, { ...wanted, path }, secret, proposal);
    if (changed.length > 0) await assertWrappersLeave(setup, path, secret, proposal);
    dropIns.push(...changed);
  }
  const copies = [...found]
    .flatMap(([secret, proposal]) => proposal.copies.map((copy) => ({ ...copy, secret })))
    .sort((a, b) => a.line - b.line);
  const question = askForChoice(copies);
  return {
    path,
    secrets: placed.map(([secret]) => secret),
    copies: copies.map(({ secret, name, line, verdict }) => ({ secret, name, line, verdict })),
    withList: copies.flatMap(({ secret, verdict, isList }) => (verdict === 'place' && isList ? secret : [])),
    skipped: [...found.values()].flatMap(({ approval }) => approval.skipped),
    approvals: new Map(placed.map(([secret, { approval }]) => [secret, approval])),
    dropIns,
    judged: copies,
    question,
    remarks: {
      maySkip: !question && !wanted.skip && copies.length > found.size,
      changesPlaces: managed.length > 0 && dropIns.length > 0 && wanted.place !== undefined,
      isBehindLink: path !== resolve(wanted.path),
      restartsAgent: isSandboxed(setup, path),
    },
  };
}

/** Returns where the server reads its second token for this file and secret: as planned, or else as configured. */
function secondaryOf(setup: AgentSetup, { path, plannedSecondary }: WantedFile, secret: string): Secondary | undefined {
  if (plannedSecondary?.path === path && plannedSecondary.secret === secret) return plannedSecondary.secondary;
  return entriesOf(setup, path).find((entry) => entry.secret === secret)?.secondary;
}

/** Whether the file has an approved setting that contains the secret now, outside a comment. */
function hasPlace({ copies }: Proposal): boolean {
  return copies.some(({ verdict, isComment, opening }) => verdict === 'place' && !isComment && !opening);
}

/**
 * Whether the plan needs an agent that honors approved settings. An agent of version 0.5.0 replaces every copy, and
 * replaces no hash and no user name that stands alone.
 */
function needsPlaces({ copies, approval }: Proposal): boolean {
  return (
    approval.skipped.length > 0 ||
    copies.some(({ verdict, hash, isUser }) => verdict !== 'place' || (hash ?? isUser) !== undefined)
  );
}

/**
 * Throws `managed_file_in_use` if the file has skipped or undecided copies or a hash, and a running wrapper
 * (`rollcall run`) would not follow those decisions.
 */
async function assertWrappersLeave(
  setup: AgentSetup,
  path: string,
  secret: string,
  { copies, approval: { places, skipped } }: Proposal,
): Promise<void> {
  const undecided = copies.filter(({ verdict, isComment }) => verdict === 'undecided' && !isComment);
  const left = [...skipped, ...undecided.map(({ name }) => name)];
  if (left.length === 0 && !places.some(({ name }) => namesHash(name))) return;
  const grants = tokenFilesOf(setup).flatMap((one) => (one.run !== undefined && one.secret === secret ? one.path : []));
  const pids = (await import('@rollcall/run/internal/launch')).findStaleWrappers(grants, { path, places, left });
  if (pids.length === 0) return;
  const hint = `Stop the program that uses the file, repeat the command, and start the program again. To find its unit: \`systemctl status ${pids.join(' ')}\`.`;
  throw new RollcallError('managed_file_in_use', { file: path, hint });
}

/**
 * Throws `managed_file_ambiguous` if two secrets claim the same setting. That happens if they have the same value, and
 * rotating either would then overwrite the other.
 */
function assertOneSecretEach(
  setup: AgentSetup,
  file: string,
  all: readonly HeldSecret[],
  found: ReadonlyMap<string, Proposal>,
): void {
  const owns = ({ secret, versions }: HeldSecret, { name, value }: EvaluatedCopy): boolean => {
    const { approval } = found.get(secret) ?? entriesOf(setup, file).find((one) => one.secret === secret) ?? {};
    return (
      approval?.places.some((place) => place.name === name) === true &&
      versions.some(({ token }) => valueIn(token).secret === value.secret)
    );
  };
  const shared = [...found.values()]
    .flatMap(({ copies }) => copies)
    .find((copy) => all.filter((one) => owns(one, copy)).length > 1);
  if (shared === undefined) return;
  const hint =
    'Connect the file once for each secret, with --secret NAME, and with --skip for the copies of the other secret.';
  throw new RollcallError('managed_file_ambiguous', {
    file,
    cause: `two secrets match the value of ${shared.name}`,
    hint,
  });
}

/**
 * Validates a secret that has no approved setting in the file. Throws `managed_file_ambiguous` if it has undecided
 * copies, and `usage` if the agent already manages it in this file.
 */
function assertLeftOut(file: string, { copies }: Proposal, isManaged: boolean): void {
  const hint = askForChoice(copies);
  const cause = copies.flatMap(({ line, name, doubt }) => (doubt ? `line ${line}, ${name}: ${doubt}` : [])).join('; ');
  if (hint !== undefined) throw new RollcallError('managed_file_ambiguous', { file, cause, hint });
  if (isManaged)
    throw usageError(
      '--skip would leave no setting to update in a managed file',
      'Run `rollcall service remove FILE` first.',
    );
}

/**
 * Throws `usage` if a name in `--place` or `--skip` matches no copy in these files, or appears in both. A misspelled
 * `--skip` would let a rotation overwrite the setting that it was meant to protect.
 */
export function assertChoicesUsed({ place = [], skip = [] }: Choices, plans: readonly ManagedFilePlan[]): void {
  const names = [...new Set(plans.flatMap(({ copies, skipped }) => [...copies.map(({ name }) => name), ...skipped]))];
  const hint = names.length > 0 ? `The copies are: ${printable(names.join(', '))}.` : undefined;
  if ([...place, ...skip].some((name) => !names.includes(name)))
    throw usageError('--place or --skip does not match any copy of the secret', hint);
  if (place.some((name) => skip.includes(name))) throw usageError('--place and --skip specify the same copy');
}

/** Returns the drop-in for one secret of the file, or an empty list if the existing drop-in can stay. */
async function planDropIn(
  context: Context,
  setup: AgentSetup,
  wanted: WantedFile,
  secret: string,
  { approval }: Proposal,
): Promise<ConfigFile[]> {
  const { path, settings = {}, place, skip } = wanted;
  const secondary = secondaryOf(setup, wanted, secret);
  const entry = entriesOf(setup, path).find((one) => one.secret === secret);
  const keepsSettings = entry !== undefined && Object.keys(settings).length === 0;
  // A drop-in from version 0.5.0 lists no approved settings, so the agent infers them. Repeating the command keeps it
  // that way, unless the agent needs a decision or the file contains a hash.
  const staysInferred =
    entry &&
    !approval.places.some(({ name }) => namesHash(name)) &&
    (entry.approval ?? place ?? skip ?? secondary) === undefined &&
    !(await needsDecision(context, setup, entry.name));
  if (staysInferred && keepsSettings) return [];
  const name = entry?.name ?? entryNameOf(path, secret);
  const { file, existing, others } = findDropIn(setup, name);
  const plain =
    keepsSettings && existing ? existing.text : formatDropIn({ ...settings, name, path, secret, in_place: true });
  const text = staysInferred ? plain : withApproval(withSecondary(plain, secondary), approval);
  validate(setup, others, { file, text });
  return text === existing?.text ? [] : [{ path: file, text }];
}

/** Whether the agent reports that it cannot determine which copies in the file to update. */
async function needsDecision(context: Context, { stateDir }: AgentSetup, name: string): Promise<boolean> {
  const problem = (await readStatus(context, stateDir)).tokenFiles?.find((one) => one.name === name)?.problem;
  return ['managed_file_ambiguous', 'managed_file_no_copy', 'managed_file_copy_undecided'].includes(problem ?? '');
}

/** Throws `usage` if the settings restart or reload a unit for a unit file, or for a file that has another unit. */
function assertRestartable(setup: AgentSetup, path: string, settings: Settings): void {
  const unit = settings['restart_unit'] ?? settings['reload_unit'];
  if (unit === undefined) return;
  if (/\/systemd\/system\//.test(path))
    throw usageError(
      'systemd does not reread a unit file when it restarts the unit',
      'Move the secret to an EnvironmentFile, and connect that file.',
    );
  if (entriesOf(setup, path).some(({ reload }) => reload?.by === 'unit' && reload.unit !== unit))
    throw usageError(
      'this file already restarts or reloads another unit',
      'Remove it first with `rollcall service remove FILE`. If both units use the file, connect each unit by its name, or specify a systemd target.',
    );
}

/** Returns the hint that tells the operator how to decide the undecided copies, or `undefined` if there are none. */
function askForChoice(copies: readonly EvaluatedCopy[]): string | undefined {
  const names = new Set(
    copies.flatMap(({ verdict, isComment, name }) => (verdict === 'undecided' && !isComment ? name : [])),
  );
  const flags = [...names].map((name) => `--skip ${printable(shellWord(name))}`).join(' ');
  return names.size === 0
    ? undefined
    : `Repeat the command with ${flags}. For a copy that rotations must update, use --place instead of --skip.`;
}
