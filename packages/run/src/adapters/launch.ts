/**
 * The last step of the `rollcall run` command, which replaces the CLI's process with `execvp`.
 * - A job (a program that is not restarted) replaces the process directly, so that signals, the terminal and the exit
 *   status need no forwarding.
 * - For a daemon, or in a container's first process, the wrapper (`run-main.ts`) replaces the process, and then starts
 *   and supervises the program. The wrapper thus runs without the memory that the CLI has allocated.
 */
import { accessSync, constants, readFileSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { constants as system } from 'node:os';
import { extname, resolve } from 'node:path';
import { isSea } from 'node:sea';
import { fileURLToPath } from 'node:url';
import { RollcallError } from '@rollcall/core/errors';
import { type Value, valueIn } from '@rollcall/core/internal/managed-files';
import { fillArguments, hasLiteral, hasPlaceholder } from '../credentials/arguments.ts';
import { environmentOf } from '../credentials/environment.ts';
import { findOmitted, seenBy, type Variables, withStandIns, withVersions } from '../credentials/inherited.ts';
import { MARK_VARIABLE } from '../credentials/marks.ts';
import type { RunPlan } from '../plan.ts';
import type { ProcessTemplate } from './files/process-template.ts';
import { takeCredential } from './files/take-credential.ts';
import { attempt, readSharedFiles, readTokens } from './files/usable-files.ts';
import { inCallersDomain, readContexts } from './process/selinux-domain.ts';
import { F_GETFL, F_SETFD, F_SETFL, libc, SIG_DFL, unblockSignals } from './system/libc.ts';
import { say, warn } from './system/log.ts';

/** The environment variable that passes the `RunPlan` to the wrapper, as JSON. */
export const PLAN_VARIABLE = 'ROLLCALL_RUN_PLAN';
/** With this name as `argv[0]`, the single executable runs `run-main.ts` instead of the CLI. */
const WRAPPER_NAME = 'rollcall-run';

/**
 * Reads the secrets, and replaces this process with the job or the wrapper. Returns only if a job cannot be executed.
 * Throws `run_unsupported` if the wrapper cannot be executed, `run_secret_in_arguments` as described at
 * `checkArguments`, and the errors of `takeCredential` and of the template.
 */
export function launch(plan: RunPlan, template?: ProcessTemplate): void {
  const realPaths = plan.files?.map((path) => attempt(() => realpathSync(path)) ?? path) ?? [];
  const known = plan.secrets.map((secret) => ({
    secret,
    values: readTokens(secret)?.accept.map(({ token }) => valueIn(token)) ?? [],
    managed: plan.files && seenBy(realPaths, readSharedFiles(secret)),
  }));
  const files = plan.files?.flatMap((path) => attempt(() => readFileSync(path)) ?? []);
  const credentials = known.map((one) => {
    const taken = takeCredential(one.secret);
    return {
      ...taken,
      omits: files && findOmitted(taken, one, { ...plan, variables: process.env, files }),
    };
  });
  const variables = environmentOf(credentials, process.env[MARK_VARIABLE]);
  // For a daemon, this only validates the template, because the wrapper fills it in again for each process.
  const rendering = credentials[0] && template?.open(credentials[0], plan.command);
  // A systemd unit may still load the old token, which would remain in the wrapper's environment as a stray copy.
  for (const name of Object.keys(variables)) if (name !== MARK_VARIABLE) delete process.env[name];
  const { variables: inherited, standIns } = withStandIns(process.env, plan.files ? known : []);
  const all = { ...withVersions(inherited, standIns, credentials), ...variables };
  const command = fillArguments(rendering?.command ?? plan.command, all);
  checkArguments(
    plan,
    known.flatMap(({ values }) => values),
  );
  const contexts = readContexts();
  // The first process of a container must reap orphans, which an ordinary job does not.
  if (!plan.restarts && process.pid !== 1) {
    setVariables(all);
    for (const { claims } of credentials) claims.setInherited(true);
    if (rendering !== undefined) libc().fcntl(rendering.fd, F_SETFD, 0n);
    const job = inCallersDomain(command, contexts);
    execute(job[0], job);
    return;
  }
  const secrets = plan.secrets.map((secret, at) => ({ ...secret, omits: credentials[at]?.omits }));
  const daemon: RunPlan = { ...plan, command: inCallersDomain(plan.command, contexts), secrets, standIns };
  setVariables({ ...inherited, [PLAN_VARIABLE]: JSON.stringify(daemon) });
  // The wrapper ignores the original arguments. They are passed so that `ps` shows them.
  execute(process.execPath, [WRAPPER_NAME, ...scriptOf('run-main'), ...process.argv.slice(2)]);
  throw new RollcallError('run_unsupported');
}

/** Sets only the variables that differ, because Node would corrupt a value that is not UTF-8 by writing it back. */
function setVariables(variables: Variables): void {
  for (const [name, value] of Object.entries(variables)) if (process.env[name] !== value) process.env[name] = value;
}

/**
 * Warns if the arguments contain a placeholder for a secret (unless --quiet is set), because other users can read
 * arguments. If they contain the literal secret, throws `run_secret_in_arguments` when --file or a placeholder is used.
 * Otherwise it only warns, because a command line that worked in 0.4.0 must still start.
 */
function checkArguments({ command, files, isQuiet }: RunPlan, values: readonly Value[]): void {
  if (attempt(() => hasLiteral(command, values)) !== false) {
    if (files !== undefined || hasPlaceholder(command)) throw new RollcallError('run_secret_in_arguments');
    warn('run_secret_in_arguments');
  }
  if (hasPlaceholder(command) && !isQuiet)
    say(
      'every user of this host can read a secret that is passed in command-line arguments; ' +
        'prefer an environment variable, or hide this warning with --quiet',
    );
}

/**
 * Returns the start of the command for the systemd unit of a front (the proxy before a server's port): the executable,
 * its `argv[0]`, and any arguments that Node needs.
 */
export function frontCommand(): string[] {
  return [process.execPath, 'rollcall-front', ...scriptOf('front-main')];
}

/** Returns the arguments with which Node runs the entry point. The single executable needs none. */
function scriptOf(entry: string): string[] {
  if (isSea()) return [];
  const extension = extname(import.meta.url);
  const flags = extension === '.ts' ? ['--conditions=rollcall-source'] : [];
  return [...flags, '--disable-sigusr1', '--', fileURLToPath(new URL(`${entry}${extension}`, import.meta.url))];
}

/**
 * Makes this process exit on SIGINT and SIGTERM if it is the first process of a container. The kernel delivers to such
 * a process only the signals for which it has a handler.
 */
export function exitOnSignals(): void {
  if (process.pid !== 1) return;
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.on(signal, () => process.exit(128 + system.signals[signal]));
}

/**
 * Searches for a program as a shell does, and returns whether it exists and is executable. Throws `run_unsupported` on
 * a platform where no program could be started.
 */
export function findProgram(name: string): 'found' | 'missing' | 'not_executable' {
  libc();
  const paths = name.includes('/')
    ? [name]
    : (process.env['PATH'] ?? '/bin:/usr/bin').split(':').map((directory) => resolve(directory, name));
  const files = paths.filter((path) => attempt(() => statSync(path).isFile()));
  if (files.length === 0) return 'missing';
  return files.some(isExecutable) ? 'found' : 'not_executable';
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * Clears the close-on-exec flag that Node sets on inherited file descriptors, so that the program inherits them too. It
 * covers the descriptors up to the first one that is closed or is Node's own, because those are certainly inherited.
 */
export function passOnFiles(): void {
  for (
    let fd = 0;
    fd < 3 || attempt(() => readlinkSync(`/proc/self/fd/${fd}`).startsWith('anon_inode:')) === false;
    fd += 1
  )
    libc().fcntl(fd, F_SETFD, 0n);
}

/** Replaces this process with `program`. Returns only if that fails. */
function execute(program: string, argv: readonly string[]): void {
  const c = libc();
  passOnFiles();
  // Programs expect blocking streams, and to be killed by SIGPIPE when their reader exits. Node has changed both.
  for (const fd of [0, 1, 2]) c.fcntl(fd, F_SETFL, BigInt(c.fcntl(fd, F_GETFL, 0n) & ~constants.O_NONBLOCK));
  for (const signal of [system.signals.SIGPIPE, system.signals.SIGXFSZ]) c.signal(signal, SIG_DFL);
  unblockSignals();
  // One buffer contains both the pointers and the strings, so that no string is garbage-collected before the call.
  let at = 8 * (argv.length + 1);
  const block = Buffer.from(new ArrayBuffer(at + Buffer.byteLength(argv.join('\0')) + 1));
  for (const [index, text] of argv.entries()) {
    block.writeBigUInt64LE(c.addressOf(block) + BigInt(at), 8 * index);
    at += block.write(text, at) + 1;
  }
  c.execvp(program, block);
}
