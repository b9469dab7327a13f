/**
 * Chooses the next step for each copy of a secret that `rollcall secret scan` found on one host. A "copy" is an
 * occurrence of the secret in a file or process, and its "readers" are the programs that appear to use it. The usual
 * step is to connect the program, so that the agent keeps its copy up to date. No step tells the operator to delete the
 * token from a file, because a program may still read it.
 */
import { type Fix, shellWord } from '@rollcall/core/internal/fixes';
import { isComposeUnit, parseContainerPlace, systemctlWords } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import type { ScanAnswer } from '@rollcall/protocol';
import { type Copy, groupFindings, isExact, isUnit, pathOf, type Reader } from '../connect/find/group-findings.ts';
import { fixOf, type Target } from '../connect/find/target.ts';

type Secret = Pick<ScanAnswer, 'secret' | 'isToken'>;

/** One instruction for the operator. */
export interface Step {
  readonly text: string;
  /** The Rollcall command to run. */
  readonly fix?: Fix;
  /** A shell command to run, if the step uses another tool. */
  readonly shell?: string;
}

/** A copy, paired with one program that reads it. */
interface Use {
  readonly copy: Copy;
  readonly reader: Reader;
}

/** All uses by one program. There is at least one. */
type Uses = readonly [Use, ...Use[]];

const CONNECT = 'Connect each program as root, on a terminal.';
export const DETACH =
  'Stop that command, and run `docker compose up -d` instead. If a systemd unit runs it, also set Type=oneshot and RemainAfterExit=yes.';
const UNREAD = 'Rollcall cannot tell which program reads these files. Connect each file that is in use, on a terminal.';
const MAY_BE_DATA =
  'These files may contain data, which a rotation would overwrite. Connect a file only if a program reads its settings from that file. Otherwise dismiss the copy.';
const UNPRINTABLE = 'The scan cannot print this name. Replace the placeholder in the command, and connect the program.';
const IF_BINARY = 'Rollcall does not rewrite a binary file. Give its program the token in a text file or a variable.';
const BY_FILE_KIND: ReadonlyMap<string, string> = new Map([
  ['database', 'Rollcall does not rewrite a database. Give its program the token in a text file or a variable.'],
  ['map', 'Connect the source of the compiled map, with a --reload-command that builds the map again.'],
  [
    'log',
    'Anyone who can read the log has the token. Stop the program from logging it, dismiss this copy, and rotate the secret.',
  ],
  ['runtime', 'A unit makes this copy when it starts. Connect that unit, with the file that the copy comes from.'],
  ['cache', 'Connect the source of the cache, with a --reload-command that clears the cache. Then dismiss the cache.'],
]);

/**
 * Returns the steps for the copies on one host: first for the programs and files that `service connect` can handle,
 * then for other programs, for files without a known reader, and for the remaining copies. The same step can occur more
 * than once.
 */
export function listSteps(secret: Secret, copies: readonly Copy[]): Step[] {
  const { programs, unread, others } = groupFindings(copies);
  const uses = copies.flatMap((copy) => readersOf(copy).map((reader): Use => ({ copy, reader })));
  const usesOf = ({ unit }: Target): Use[] => uses.filter(({ reader }) => reader.name === unit && isUnit(reader));
  // Connecting a unit also connects the files that set its variables, although the command does not list them.
  const connected = programs.flatMap((one) => [...one.paths, ...usesOf(one).map(({ copy }) => pathOf(copy))]);
  const textCopiesInUse = others.filter((copy) => isText(copy) && !copy.mayBeData && readersOf(copy).length > 0);
  const files = [...new Set(textCopiesInUse.flatMap((copy) => pathOf(copy) ?? []))].filter(
    (path) => isExact(path) && !connected.includes(path),
  );
  const unhandledUses = uses.filter(
    ({ copy, reader }) =>
      textCopiesInUse.includes(copy) && !(hasExactPath(copy) && (isUnit(reader) || reader.kind === 'cron')),
  );
  const unhandledByReader = [...Map.groupBy(unhandledUses, ({ reader }) => `${reader.name} ${reader.pid}`).values()];
  const hasOwnStep = (path: string): boolean =>
    unhandledUses.some(
      ({ copy, reader }) => pathOf(copy) === path && (isUnitKind(reader) || reader.kind === 'wrapped'),
    );
  const ports = new Set(uses.flatMap(({ reader }) => reader.addresses ?? []).map(portOf));
  return [
    ...programs.map((program) => stepOfProgram(secret, program, usesOf(program))),
    ...files.flatMap((path) => (hasOwnStep(path) ? [] : { text: CONNECT, fix: connect(path) })),
    ...unhandledByReader.map((same) => stepOfOther(secret, same as [Use, ...Use[]], ports)),
    ...unread.map((file) => ({ text: UNREAD, fix: forOperator(fixOf(file)) })),
    ...others.filter((copy) => !textCopiesInUse.includes(copy)).map(stepOfFile),
    ...(uses.some(({ copy, reader }) => reader.kind === 'cron' && copy.pid !== undefined)
      ? [{ text: 'A running cron job keeps its token. Wait until the job has finished.' }]
      : []),
    ...(copies.some(({ readers = [] }) => readers.length >= limits.readersPerCopy)
      ? [{ text: 'A file may have more readers than a host can list. Connect the listed ones, and scan again.' }]
      : []),
  ];
}

/** Returns the step for a unit, Compose service or file that `service connect` can handle. */
function stepOfProgram(secret: Secret, program: Target, uses: readonly Use[]): Step {
  const [first] = uses;
  if (first !== undefined && !isComposeUnit(first.reader.name) && first.reader.canMovePort === undefined)
    return stepOfOlderHost(secret, program, uses as Uses);
  if (uses.some(({ reader }) => reader.isAttached))
    return {
      text: `\`docker compose up\` runs this project in the foreground. ${DETACH} Then connect each service.`,
      fix: forOperator(fixOf(program)),
    };
  const isInImage = uses.every(({ copy, reader }) => reader.source === 'file' && pathOf(copy) === undefined);
  if (isComposeUnit(program.unit ?? '') && isInImage)
    return {
      text: 'If the secret comes from the image, first move it into a variable or a mounted file.',
      fix: forOperator(fixOf(program)),
    };
  // The command detects whether a server checks the token only when it runs on a terminal.
  const mayCheck = uses.some((use) => portFlagOf(secret, use) === '--listen');
  return { text: CONNECT, fix: mayCheck ? forOperator(fixOf(program)) : fixOf(program) };
}

/**
 * Returns the step for a unit on a host with an agent older than 0.6. That version of `service connect` runs every unit
 * under `rollcall run`, refuses units that it cannot wrap, and does not detect whether a server checks the token.
 */
function stepOfOlderHost(secret: Secret, program: Target, uses: Uses): Step {
  const [{ reader, copy }] = uses;
  const mayCheck = portFlagOf(secret, uses[0]) === '--listen';
  if (reader.kind === 'unwrappable') {
    // A restart does not make systemd read a changed unit file.
    const paths = uses.flatMap((use) => pathOf(use.copy) ?? []).filter((path) => !path.includes('/systemd/system/'));
    const fix = connect(...(paths.length > 0 ? new Set(paths) : ['FILE']), '--restart-unit', reader.name);
    const text = [
      paths.length > 0
        ? 'Connect the file that the unit reads.'
        : 'Move the token into an EnvironmentFile, and connect that.',
      ...(mayCheck ? ['If the program checks the token, upgrade the agent instead, and scan again.'] : []),
    ].join(' ');
    return { text, fix: mayCheck || paths.length === 0 ? forOperator(fix) : fix };
  }
  if (!mayCheck) return { text: CONNECT, fix: fixOf(program) };
  // `--listen` checks the first secret, so this one comes first. `--secret` excludes unlisted secrets, so list them
  // all.
  const named = (reader.secrets ?? []).filter((name) => /^\w/.test(name));
  const flags = { listen: [addressOf(reader)], secret: named.length > 1 ? [...new Set([copy.secret, ...named])] : [] };
  return {
    text: 'This agent is too old to find out whether the server checks the token. If the server does not check it, leave out --listen.',
    fix: forOperator(fixOf({ ...program, flags })),
  };
}

/** Returns the step for a reader for which no complete `service connect` command can be suggested. */
function stepOfOther(secret: Secret, uses: Uses, ports: Set<number>): Step {
  const [{ reader }] = uses;
  if (reader.kind === 'container') return stepOfContainer(uses);
  if (reader.kind === 'wrapped') return stepOfWrapped(uses);
  if (reader.kind === 'cron') return { text: UNPRINTABLE, fix: forOperator(connect('FILE')) };
  if (!isUnitKind(reader)) return stepOfProcess(secret, uses, ports);
  // The command finds the files of a Compose project itself, so they are not listed.
  const [placeholder, files] = isComposeUnit(reader.name)
    ? ['compose:PROJECT/SERVICE', []]
    : ['UNIT', listOpened(uses)];
  return { text: UNPRINTABLE, fix: forOperator(connect(isUnit(reader) ? reader.name : placeholder, ...files)) };
}

function stepOfWrapped(uses: Uses): Step {
  const unit = wordOf(uses[0].reader.name, /^\w[^/]*\.service$/, 'UNIT');
  if (uses.every(({ copy }) => copy.fileKind === 'runtime'))
    return {
      text: 'Restart the unit, which makes this copy when it starts.',
      shell: systemctlWords('restart', unit).join(' '),
    };
  return {
    text: `${unit} already runs under Rollcall, but has its own copy of the secret. If a restart does not remove that copy, repeat the command that connected it, and add this secret and its file.`,
  };
}

function stepOfContainer(uses: Uses): Step {
  const [{ reader }] = uses;
  const { engine, name = '' } = parseContainerPlace(reader.name) ?? {};
  const tool = engine === 'podman' ? engine : 'docker';
  const container = wordOf(name, /^\w[\w.-]*$/, 'NAME');
  const hasSetting = uses.some((use) => use.reader.source !== 'file');
  if (reader.pid === undefined)
    return hasSetting
      ? {
          text: 'A stopped container would start with this version. Remove it if you no longer need its data.',
          shell: `${tool} rm ${container}`,
        }
      : { text: 'A stopped container reads its mounted file at its next start.' };
  const action = hasSetting
    ? 'recreate it with `--env-file` and a connected file'
    : `run \`${tool} restart ${container}\``;
  return {
    text: `Rollcall does not restart the container ${container}, which has no unit or Compose file. Once the host has switched, ${action}.`,
  };
}

const BEHIND_BALANCER =
  'If a load balancer can try another instance, leave the process on its current address, and replace --hold and --to with --restart.';

/**
 * Returns a `rollcall run` command for a process that is not a unit or container. `ports` contains the ports in use on
 * the host, and this function adds the port that it proposes.
 */
function stepOfProcess(secret: Secret, uses: Uses, ports: Set<number>): Step {
  const [{ reader }] = uses;
  const flag = portFlagOf(secret, uses[0]);
  const text = [
    flag ? 'Make the process listen on the --to address, and start it like this.' : 'Start the process like this.',
    ...(uses.some((use) => use.reader.source === 'arguments')
      ? ['In its arguments, replace the token with {rollcall:VARIABLE}.']
      : []),
    ...(flag === '--listen' ? ['If it does not check the token, replace --listen with --hold.'] : []),
    ...(flag === '--hold' ? [BEHIND_BALANCER] : []),
  ].join(' ');
  const args = [
    ...['--secret', secret.secret, ...listOpened(uses).flatMap((file) => ['--file', file])],
    ...(flag ? [flag, addressOf(reader), '--to', reserveInnerAddress(reader, ports)] : ['--restart']),
  ];
  return { text, fix: forOperator({ command: 'run', args: [...args, '--', 'PROGRAM'] }) };
}

/** Returns the step for a file that may be data, is not plain text, or has a name that cannot be printed. */
function stepOfFile(copy: Copy): Step {
  const { fileKind, place, readers = [] } = copy;
  if (copy.mayBeData && hasExactPath(copy))
    return { text: MAY_BE_DATA, fix: forOperator(fixOf({ unit: readers.find(isUnit)?.name, paths: [place] })) };
  if (fileKind === undefined) return { text: UNPRINTABLE, fix: forOperator(connect('FILE')) };
  return { text: BY_FILE_KIND.get(fileKind) ?? IF_BINARY };
}

/**
 * Returns the readers of a copy. Agents older than 0.5 report no readers, so for a process this builds one from its
 * ports.
 */
function readersOf({ readers = [], place, pid, ports = [] }: Copy): readonly Reader[] {
  if (readers.length > 0 || pid === undefined) return readers;
  return [{ kind: 'process', name: place, pid, source: 'unknown', addresses: ports.map((port) => `unknown:${port}`) }];
}

/**
 * Returns the flag for the reader's port: `--listen` if its requests may carry the token, `--hold` if it only needs its
 * requests held during a restart, and `undefined` if it listens on no port.
 */
function portFlagOf({ isToken = true }: Secret, { copy, reader }: Use): '--listen' | '--hold' | undefined {
  if (!reader.addresses?.length) return undefined;
  return isToken && !copy.isLogin ? '--listen' : '--hold';
}

/**
 * Returns the reader's listening address, or the placeholder `ADDRESS` if it is unknown. With several ports, only the
 * operator knows which one receives the requests.
 */
function addressOf({ addresses = [] }: Reader): string {
  const [address = ''] = [...addresses].sort((a, b) => Number(b.startsWith(':')) - Number(a.startsWith(':')));
  return new Set(addresses.map(portOf)).size === 1 && /^[\da-f.:[\]]+$/.test(address) ? address : 'ADDRESS';
}

/**
 * Picks an unused loopback address for the process to move to, such as port 18080 for 8080, and adds the port to
 * `ports`. The port is below the range that the kernel uses for outgoing connections.
 */
function reserveInnerAddress({ addresses = [] }: Reader, ports: Set<number>): string {
  let port = 10_000 + (portOf(addresses[0] ?? '') % 10_000);
  while (ports.has(port)) port += 1;
  ports.add(port);
  return `127.0.0.1:${port}`;
}

function portOf(address: string): number {
  return Number(/:(\d{1,5})$/.exec(address)?.[1] ?? 0);
}

/**
 * Returns the files that the program opens itself, with the placeholder `FILE` for a path that the scan has altered.
 */
function listOpened(uses: readonly Use[]): string[] {
  const paths = uses.flatMap(({ copy, reader }) => (reader.source === 'file' && pathOf(copy)) || []);
  return [...new Set(paths.map((path) => (isExact(path) ? path : 'FILE')))].sort();
}

function isText({ fileKind = 'runtime' }: Copy): boolean {
  return fileKind === 'runtime';
}

function hasExactPath(copy: Copy): boolean {
  return isExact(pathOf(copy) ?? '');
}

function isUnitKind({ kind }: Reader): boolean {
  return kind === 'unit' || kind === 'unwrappable';
}

function connect(...args: readonly string[]): Fix {
  return { command: 'service connect', args };
}

/** Marks a command as one that a script must not run, because it needs a terminal, a decision or an edit. */
function forOperator(fix: Fix): Fix {
  return { ...fix, needsPerson: true };
}

/**
 * Returns the name quoted for a shell, or the placeholder if it is unsafe. Hosts choose these names, so one could look
 * like a flag, or contain a backtick that closes a quoted command.
 */
function wordOf(text: string, form: RegExp, placeholder: string): string {
  return isExact(text) && form.test(text) && !text.includes('`') ? shellWord(text) : placeholder;
}
