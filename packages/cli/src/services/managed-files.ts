/** Hands a file of the user to the agent, which then replaces the secrets in it, and takes it back. */
import { hash } from 'node:crypto';
import { basename, resolve } from 'node:path';
import type { Choices, HeldSecret, JudgedCopy, Proposal } from '@rollcall/agent/internal/managed-files';
import { type ErrorCode, isRollcallError, RollcallError } from '@rollcall/core/errors';
import {
  findCopies,
  type HashSearch,
  hasOnlyUsers,
  mayBeKey,
  namesHash,
  valueIn,
} from '@rollcall/core/internal/managed-files';
import { printable } from '@rollcall/core/wording';
import { withApproval } from '@rollcall/protocol/internal/managed-files';
import { readDropIns } from '../config/agent-config.ts';
import type { ConfigFile } from '../config/config-files.ts';
import { loadAgent } from '../optional-package.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { allowWrites, forbidWrites, isSandboxed } from './agent-sandbox.ts';
import { removeService } from './change-service.ts';
import { askForChoice, describeCopy } from './describe-places.ts';
import { type AgentSetup, findDropIn, readStatus, tokenFilesOf } from './local-agent.ts';
import { formatDropIn, validate } from './plan-service.ts';
import type { Settings } from './settings.ts';

export type { HeldSecret };

export interface WantedFile extends Omit<Choices, 'former'> {
  readonly path: string;
  /** By default, each secret of this host that the file has. */
  readonly secrets?: readonly string[] | undefined;
  readonly force?: boolean | undefined;
  /** How to reload its program. Without any, a file that is already managed keeps its own. */
  readonly settings?: Settings | undefined;
}

export interface ManagedFilePlan {
  /** Without links. */
  readonly path: string;
  /** Empty if each copy is skipped. */
  readonly secrets: readonly string[];
  readonly copies: readonly (Pick<JudgedCopy, 'name' | 'line' | 'verdict'> & { readonly secret: string })[];
  /** The secrets whose list has a place of its own. */
  readonly withList: readonly string[];
  /** Also those that no longer have a version of the secret. */
  readonly skipped: readonly string[];
  readonly lines: readonly string[];
  /** Only those that change. */
  readonly dropIns: readonly ConfigFile[];
}

const RESTART_WRAPPERS =
  '  A wrapped program that has this file in its variables must restart before the next rotation.';
const WAIT_MS = 15_000;

/** `readHeldSecrets` loads it, so that other commands start without it. */
let hashes: HashSearch | undefined;

export async function readHeldSecrets({ io }: Context, { stateDir }: AgentSetup): Promise<HeldSecret[]> {
  await loadAgent(io);
  const { bcryptWithSalt, loadBcrypt } = await import('@rollcall/run/internal/templates');
  await loadBcrypt();
  hashes = { bcrypt: bcryptWithSalt, names: [], isOpen: true };
  return (await import('@rollcall/agent/internal/managed-files')).readHeldSecrets(stateDir);
}

/** A hash counts too, unless the secret may be a key. */
export function secretsIn(
  content: Uint8Array,
  held: readonly (Pick<HeldSecret, 'secret' | 'versions'> & Partial<HeldSecret>)[],
): string[] {
  return held
    .filter(({ versions, assignment }) => {
      const values = versions.map(({ token }) => valueIn(token));
      return (
        findCopies(content, { values, hashes: assignment && mayBeKey(assignment) ? undefined : hashes }).length > 0
      );
    })
    .map(({ secret }) => secret);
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
  const { secrets: named, force = false, settings = {} } = wanted;
  const path = await realPathOf(context, wanted.path);
  const held = all.filter(({ secret }) => named?.includes(secret) ?? true);
  const { askGit, inspectFile } = await import('@rollcall/agent/internal/managed-files');
  const found = new Map<string, Proposal>();
  for (const one of held) {
    const entry = entriesOf(setup, path).find(({ secret }) => secret === one.secret);
    // Repeating a command raises no new question about a file that is already managed.
    const beside = entry && wanted.skip === undefined ? [] : wanted.beside;
    const proposal = await inspectFile(path, one, {
      ...wanted,
      former: entry?.approval,
      beside,
    }).catch((error: unknown) => {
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
    force || !hasSecret || entriesOf(setup, path).some((one) => !hasOnlyUsers(one.approval?.places))
      ? 'untracked'
      : askGit(path);
  const cause = git === 'unknown' && { cause: 'it is in a repository, and git does not say whether it is tracked' };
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
  const link =
    path === resolve(wanted.path)
      ? []
      : ['  A link leads there. If it changes, as in a new release, connect the file again.'];
  const sandbox = isSandboxed(setup, path) ? ['  The agent restarts once, to get write access to that folder.'] : [];
  return {
    path,
    secrets: placed.map(([secret]) => secret),
    copies: copies.map(({ secret, name, line, verdict }) => ({ secret, name, line, verdict })),
    withList: copies.flatMap(({ secret, verdict, isList }) => (verdict === 'place' && isList ? secret : [])),
    skipped: [...found.values()].flatMap(({ approval }) => approval.skipped),
    dropIns,
    lines: [
      `Keep ${printable(path)} up to date:`,
      ...copies.map((copy) => describeCopy(copy.secret, copy)),
      ...(question ? [`  Rotations ask until you decide. ${question}`] : []),
      ...(!question && !wanted.skip && copies.length > found.size
        ? ['  To leave one out, repeat the command with --skip NAME.']
        : []),
      ...(managed.length > 0 && dropIns.length > 0 && wanted.place ? [RESTART_WRAPPERS] : []),
      ...link,
      ...sandbox,
    ],
  };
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
  const hint = `Stop it, repeat the command, and start it again. To find its unit: \`systemctl status ${pids.join(' ')}\`.`;
  throw new RollcallError('managed_file_in_use', { file: path, hint });
}

/** Two secrets can have one value, and the rotation of either would overwrite the other. */
function assertOneSecretEach(
  setup: AgentSetup,
  file: string,
  all: readonly HeldSecret[],
  found: ReadonlyMap<string, Proposal>,
): void {
  const owns = ({ secret, versions }: HeldSecret, { name, value }: JudgedCopy): boolean => {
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
  const hint = 'Connect the file once for each, with --secret NAME, and with --skip for the copies of the other.';
  throw new RollcallError('managed_file_ambiguous', {
    file,
    cause: `two secrets have the value of ${shared.name}`,
    hint,
  });
}

function assertLeftOut(file: string, { copies }: Proposal, isManaged: boolean): void {
  const hint = askForChoice(copies);
  const cause = copies.flatMap(({ line, name, doubt }) => (doubt ? `line ${line}, ${name}: ${doubt}` : [])).join('; ');
  if (hint !== undefined) throw new RollcallError('managed_file_ambiguous', { file, cause, hint });
  if (isManaged)
    throw usageError('--skip leaves a managed file without a place', 'Run `rollcall service remove FILE` first.');
}

/** A misspelled --skip would let a rotation overwrite what it was meant to keep. */
export function assertChoicesUsed({ place = [], skip = [] }: Choices, plans: readonly ManagedFilePlan[]): void {
  const names = [...new Set(plans.flatMap(({ copies, skipped }) => [...copies.map(({ name }) => name), ...skipped]))];
  const hint = names.length > 0 ? `The copies are: ${printable(names.join(', '))}.` : undefined;
  if ([...place, ...skip].some((name) => !names.includes(name)))
    throw usageError('--place or --skip names no copy', hint);
  if (place.some((name) => skip.includes(name))) throw usageError('--place and --skip name the same copy');
}

async function planDropIn(
  context: Context,
  setup: AgentSetup,
  { path, settings = {}, place, skip }: WantedFile,
  secret: string,
  { approval }: Proposal,
): Promise<ConfigFile[]> {
  const entry = entriesOf(setup, path).find((one) => one.secret === secret);
  const keepsSettings = entry !== undefined && Object.keys(settings).length === 0;
  // Repeating a command of 0.5.0 changes nothing, unless the agent needs a decision, or the file has a hash.
  const staysInferred =
    entry &&
    !approval.places.some(({ name }) => namesHash(name)) &&
    (entry.approval ?? place ?? skip) === undefined &&
    !(await needsDecision(context, setup, entry.name));
  if (staysInferred && keepsSettings) return [];
  const name = entry?.name ?? nameOf(path, secret);
  const { file, existing, others } = findDropIn(setup, name);
  const plain =
    keepsSettings && existing ? existing.text : formatDropIn({ ...settings, name, path, secret, in_place: true });
  const text = staysInferred ? plain : withApproval(plain, approval);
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
      'a restart does not read a unit file again',
      'Move the secret to an EnvironmentFile, and connect that.',
    );
  if (entriesOf(setup, path).some(({ reload }) => reload?.by === 'unit' && reload.unit !== unit))
    throw usageError(
      'this file already restarts or reloads another unit',
      'Remove it first with `rollcall service remove FILE`. For both units, connect each by its name, or name a target.',
    );
}

/** Resolves to whether the file was not managed before. After a failure, the former settings return. */
export async function manageFile(context: Context, given: AgentSetup, plan: ManagedFilePlan): Promise<boolean> {
  const { configFiles } = context.io;
  const [setup, agent] = [await reread(context, given), await loadAgent(context.io)];
  const isNew = entriesOf(setup, plan.path).length === 0;
  // Fails before any change if the agent is not running.
  await readStatus(context, setup.stateDir);
  try {
    await allowWrites(context, setup, plan.path);
    for (const dropIn of plan.dropIns) await configFiles.put(dropIn);
    await agent.reloadAgent(setup.stateDir);
    for (const secret of plan.secrets) await awaitAgent(context, setup, plan.path, secret);
    return isNew;
  } catch (error) {
    for (const { path } of plan.dropIns) {
      const text = setup.dropIns.find(({ file }) => file === path)?.text;
      await (text === undefined ? configFiles.remove(path) : configFiles.put({ path, text }));
    }
    if (isNew) await forbidWrites(context, setup, plan.path);
    await agent.reloadAgent(setup.stateDir).catch(() => undefined);
    throw error;
  }
}

async function awaitAgent(context: Context, { stateDir }: AgentSetup, path: string, secret: string): Promise<void> {
  const { clock } = context.io;
  for (const endMs = clock.monotonic() + WAIT_MS; clock.monotonic() < endMs; await clock.sleep(50)) {
    const { tokenFiles = [] } = await readStatus(context, stateDir);
    const file = tokenFiles.find((one) => one.path === path && one.secret === secret);
    if (file === undefined) throw new RollcallError('drop_in_ignored', { file: path });
    if (file.version !== null) return;
    if (file.problem !== null) throw new RollcallError(file.problem as ErrorCode, { cause: file.cause ?? path });
  }
  throw new RollcallError('token_file_missing', { file: path });
}

/** The file keeps the version that it has. Resolves to whether it was managed. */
export async function releaseFile(context: Context, given: AgentSetup, path: string): Promise<boolean> {
  const setup = await reread(context, given);
  const named = entriesOf(setup, resolve(path));
  const entries = named.length > 0 ? named : entriesOf(setup, await realPathOf(context, path));
  for (const entry of entries) {
    await removeService(context, setup, entry.name);
    await forbidWrites(context, setup, entry.path);
  }
  return entries.length > 0;
}

function entriesOf(setup: AgentSetup, path: string): ReturnType<typeof tokenFilesOf> {
  return tokenFilesOf(setup).filter((one) => one.inPlace && one.path === path);
}

/** The same on each host, because instances of a service share their name. */
function nameOf(path: string, secret: string): string {
  const words = `file ${basename(path)}`.toLowerCase().replaceAll(/[^a-z\d]+/g, '-');
  return `${words.slice(0, 40)}-${hash('sha256', `${path} ${secret}`).slice(0, 8)}`;
}

function realPathOf({ io }: Context, path: string): Promise<string> {
  return io.configFiles.realPath(resolve(path)).catch(() => resolve(path));
}

export async function reread(context: Context, setup: AgentSetup): Promise<AgentSetup> {
  return { ...setup, dropIns: await readDropIns(context, setup.main.file) };
}
