/**
 * Replaces the process of the command line. A job takes its place, so signals, terminal and exit status need no
 * forwarding. A daemon gets the wrapper, which starts without the memory of the command line.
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

export const PLAN_VARIABLE = 'ROLLCALL_RUN_PLAN';
/** Under this name, the single executable runs `run-main.ts` instead of the CLI. */
const WRAPPER_NAME = 'rollcall-run';

/** Returns only if the program cannot be executed. */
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
  // A daemon gets its own rendering later, and this one only finds mistakes.
  const rendering = credentials[0] && template?.open(credentials[0], plan.command);
  // A unit may still load the old token, which would stay in the wrapper as a stray copy.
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
  // The arguments are only for `ps`.
  execute(process.execPath, [WRAPPER_NAME, ...scriptOf('run-main'), ...process.argv.slice(2)]);
  throw new RollcallError('run_unsupported');
}

/** Leaves the others alone, because Node would damage a value that is not UTF-8. */
function setVariables(variables: Variables): void {
  for (const [name, value] of Object.entries(variables)) if (process.env[name] !== value) process.env[name] = value;
}

/** A command line that worked in 0.4.0 must still start, so it gets only a warning for a literal copy. */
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

/** The program of a front's unit, and its first arguments, beginning with its name. */
export function frontCommand(): string[] {
  return [process.execPath, 'rollcall-front', ...scriptOf('front-main')];
}

function scriptOf(entry: string): string[] {
  if (isSea()) return [];
  const extension = extname(import.meta.url);
  const flags = extension === '.ts' ? ['--conditions=rollcall-source'] : [];
  return [...flags, '--disable-sigusr1', '--', fileURLToPath(new URL(`${entry}${extension}`, import.meta.url))];
}

/** The kernel gives the first process of a container only the signals that it handles. */
export function exitOnSignals(): void {
  if (process.pid !== 1) return;
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.on(signal, () => process.exit(128 + system.signals[signal]));
}

/** Searches as a shell does. Throws `run_unsupported` where no program could be started. */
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

/** Node marks inherited files as close-on-exec. Those below its own first descriptor are certainly inherited. */
export function passOnFiles(): void {
  for (
    let fd = 0;
    fd < 3 || attempt(() => readlinkSync(`/proc/self/fd/${fd}`).startsWith('anon_inode:')) === false;
    fd += 1
  )
    libc().fcntl(fd, F_SETFD, 0n);
}

function execute(program: string, argv: readonly string[]): void {
  const c = libc();
  passOnFiles();
  // Programs expect blocking streams, and to end when their reader does. Node has changed both.
  for (const fd of [0, 1, 2]) c.fcntl(fd, F_SETFL, BigInt(c.fcntl(fd, F_GETFL, 0n) & ~constants.O_NONBLOCK));
  for (const signal of [system.signals.SIGPIPE, system.signals.SIGXFSZ]) c.signal(signal, SIG_DFL);
  unblockSignals();
  // One buffer has the pointers and the texts, so that no text is collected before the call.
  let at = 8 * (argv.length + 1);
  const block = Buffer.from(new ArrayBuffer(at + Buffer.byteLength(argv.join('\0')) + 1));
  for (const [index, text] of argv.entries()) {
    block.writeBigUInt64LE(c.addressOf(block) + BigInt(at), 8 * index);
    at += block.write(text, at) + 1;
  }
  c.execvp(program, block);
}
