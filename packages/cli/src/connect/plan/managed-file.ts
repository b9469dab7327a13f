/** Plans how the agent takes over a file of the user: at which places it replaces which secret. */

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
  /** By default, each secret of this host that the file has. */
  readonly secrets?: readonly string[] | undefined;
  readonly allowTrackedFile?: boolean | undefined;
  /** How to reload its program. Without any, a file that is already managed keeps its own. */
  readonly settings?: Settings | undefined;
  /** Without it, a file that is already managed keeps its own. */
  readonly plannedSecondary?: PlannedSecondary | undefined;
}

export interface ManagedFilePlan {
  /** Without links. */
  readonly path: string;
  /** Empty if each copy is skipped. */
  readonly secrets: readonly string[];
  readonly copies: readonly (Pick<EvaluatedCopy, 'name' | 'line' | 'verdict'> & { readonly secret: string })[];
  /** The secrets whose list has a place of its own. */
  readonly withList: readonly string[];
  /** Also those that no longer have a version of the secret. */
  readonly skipped: readonly string[];
  /** `copies` with all that is known about each. They have the values, so never print them whole. */
  readonly judged: readonly (EvaluatedCopy & { readonly secret: string })[];
  /** How to decide the copies that are still undecided. */
  readonly question: string | undefined;
  /** What a person should know before agreeing. */
  readonly remarks: Readonly<Record<'maySkip' | 'changesPlaces' | 'isBehindLink' | 'restartsAgent', boolean>>;
  /** The places of each secret that has any. */
  readonly approvals: ReadonlyMap<string, Approval>;
  /** Only those that change. */
  readonly dropIns: readonly ConfigFile[];
}

/** Changes nothing. */
export async function planManagedFile(
  context: Context,
  setup: AgentSetup,
  wanted: WantedFile,
): Promise<ManagedFilePlan> {
  return planForSecrets(context, setup, wanted, await readHeldSecrets(context, setup));
}

/** `all` has each secret of this host. */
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
  // After an upgrade of the package, the former agent may still run.
  if ([...found.values()].some(needsPlaces) && !(await readStatus(context, setup.stateDir)).honorsPlaces)
    throw new RollcallError('managed_file_agent_too_old', { file: path });
  // A user is no secret, and the agent repairs one that a checkout brings back.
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

function secondaryOf(setup: AgentSetup, { path, plannedSecondary }: WantedFile, secret: string): Secondary | undefined {
  if (plannedSecondary?.path === path && plannedSecondary.secret === secret) return plannedSecondary.secondary;
  return entriesOf(setup, path).find((entry) => entry.secret === secret)?.secondary;
}

function hasPlace({ copies }: Proposal): boolean {
  return copies.some(({ verdict, isComment, opening }) => verdict === 'place' && !isComment && !opening);
}

/** An agent of 0.5.0 replaces every copy, and no hash or lone user. */
function needsPlaces({ copies, approval }: Proposal): boolean {
  return (
    approval.skipped.length > 0 ||
    copies.some(({ verdict, hash, isUser }) => verdict !== 'place' || (hash ?? isUser) !== undefined)
  );
}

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

/** Two secrets can have one value, and the rotation of either would overwrite the other. */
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

/** A misspelled --skip would let a rotation overwrite what it was meant to keep. */
export function assertChoicesUsed({ place = [], skip = [] }: Choices, plans: readonly ManagedFilePlan[]): void {
  const names = [...new Set(plans.flatMap(({ copies, skipped }) => [...copies.map(({ name }) => name), ...skipped]))];
  const hint = names.length > 0 ? `The copies are: ${printable(names.join(', '))}.` : undefined;
  if ([...place, ...skip].some((name) => !names.includes(name)))
    throw usageError('--place or --skip does not match any copy of the secret', hint);
  if (place.some((name) => skip.includes(name))) throw usageError('--place and --skip specify the same copy');
}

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
  // Repeating a command of 0.5.0 changes nothing, unless the agent needs a decision, or the file has a hash.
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

async function needsDecision(context: Context, { stateDir }: AgentSetup, name: string): Promise<boolean> {
  const problem = (await readStatus(context, stateDir)).tokenFiles?.find((one) => one.name === name)?.problem;
  return ['managed_file_ambiguous', 'managed_file_no_copy', 'managed_file_copy_undecided'].includes(problem ?? '');
}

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

/** `undefined` if each copy is decided. */
function askForChoice(copies: readonly EvaluatedCopy[]): string | undefined {
  const names = new Set(
    copies.flatMap(({ verdict, isComment, name }) => (verdict === 'undecided' && !isComment ? name : [])),
  );
  const flags = [...names].map((name) => `--skip ${printable(shellWord(name))}`).join(' ');
  return names.size === 0
    ? undefined
    : `Repeat the command with ${flags}. For a copy that rotations must update, use --place instead of --skip.`;
}
