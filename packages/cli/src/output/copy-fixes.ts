/** Chooses the commands that keep the copies on a host up to date. None removes a token from a file, because a program may read it. */
import { isComposeUnit, parseComposeUnit, parseContainerPlace } from '@rollcall/core/internal/units';
import { limits } from '@rollcall/core/limits';
import { printable } from '@rollcall/core/wording';
import { type ScanAnswer, shellWord } from '@rollcall/protocol';

type Copy = ScanAnswer['hosts'][number]['copies'][number];
type Reader = NonNullable<Copy['readers']>[number];
type Secret = Pick<ScanAnswer, 'secret' | 'isToken'>;

export interface Fix {
  readonly text: string;
  readonly commands: readonly string[];
}

interface Use {
  readonly copy: Copy;
  readonly reader: Reader;
}

/** One program, with all of its copies. */
interface Program extends Reader {
  /** As words for a shell. */
  readonly files: readonly string[];
  /** Those of `files` that it opens itself. */
  readonly opened: readonly string[];
  readonly hasArgument: boolean;
  /** It has the secret in its variables or arguments. */
  readonly hasSetting: boolean;
  /** All its copies were made when it started. */
  readonly hasOnlyRuntimeCopies: boolean;
  readonly portFlag: '--listen' | '--hold' | undefined;
}

const CONNECT = 'rollcall service connect';
const ADDRESS = /^[\da-f.:[\]]+$/;
const LOOPBACK = /^(?:127\.|\[::1\])/;
const RUNNING_JOB: Fix = { text: 'A running cron job keeps its token. Wait until it has ended.', commands: [] };
const IF_SHARED =
  'If it also has a login page or other keys, add --share-port, and a --ready-path that needs the token.';
const IF_CHECKER =
  'A server that checks the token in requests also needs --listen: see docs/guides/connect-a-service.md.';
const IF_ELSEWHERE =
  'Unless requests have the token in the header X-Node-Token, add its place, such as --header NAME or --basic-user USER.';
const LISTEN_REFUSES = '--listen refuses requests without the token';

const IF_BINARY =
  'Rollcall does not rewrite a binary file or an archive. If a program uses this copy, give it the token in a text file or a variable, and connect that.';
const BY_FILE_KIND: ReadonlyMap<string, string> = new Map([
  [
    'database',
    'Rollcall does not rewrite a database. If its program uses this copy, give it the token in a text file or a variable, and connect that. Or change it in that program at each rotation.',
  ],
  [
    'map',
    'Rollcall does not rewrite a compiled map. Connect its source file, with a --reload-command that builds the map again. If the source is not beside the map, then dismiss the map.',
  ],
  [
    'log',
    'A log has the token, so its readers have it too. Keep the program from logging it, dismiss this copy, and rotate.',
  ],
  ['runtime', 'A unit makes this copy when it starts. Connect that unit, with the file that the copy comes from.'],
  [
    'cache',
    'A cache has the token. Connect the file that it is built from, with a --reload-command that clears the cache. Then dismiss the cache.',
  ],
]);

export function chooseFixes(secret: Secret, copies: readonly Copy[]): Fix[] {
  const maps = copies.filter(isPostfixMap);
  const isSource = (path: string | undefined): boolean => maps.some(({ place }) => sourceOfMap(place) === path);
  const rest = copies.filter((copy) => !maps.includes(copy) && !isSource(pathOf(copy)));
  const plain = rest.filter(({ fileKind }) => (fileKind ?? 'runtime') === 'runtime');
  const uses = plain.flatMap((copy) => readersOf(copy).map((reader): Use => ({ copy, reader })));
  const programs = [...Map.groupBy(uses, ({ reader }) => `${reader.name} ${reader.pid}`).values()].map((same) =>
    programOf(secret, same as [Use, ...Use[]]),
  );
  const ofUnits = programs.filter(({ kind }) => ['unit', 'unwrappable'].includes(kind)).flatMap(({ files }) => files);
  const ofDaemons = programs.filter(({ kind }) => kind !== 'cron').flatMap(({ files }) => files);
  const ofJobs = programs.flatMap(({ files }) => files).filter((file) => !ofDaemons.includes(file));
  const unread = plain.filter((copy) => readersOf(copy).length === 0);
  const crowded = plain.filter(({ readers = [] }) => readers.length >= limits.readersPerCopy);
  return [
    ...programs.filter(({ kind }) => kind !== 'cron').map((program) => fixProgram(secret, program, ofUnits)),
    ...maps.map(fixPostfixMap),
    ...fixFiles(
      'Keep the files of cron jobs up to date.',
      ofJobs.length === 0 ? [] : [[...new Set(ofJobs)].sort().join(' ')],
    ),
    ...fixFiles(
      'Connect each file, and leave the token in it. Rollcall cannot tell which program reads it. A job, a stopped unit or a PHP application needs nothing more. For a daemon, add its unit to the command. If it has no unit, also start it with `rollcall run` and --file.',
      filesOf(unread),
    ),
    ...fixFiles(
      'More programs may read this file than a host can list. Connect each.',
      filesOf(crowded).map((file) => `UNIT ${file}`),
    ),
    ...(uses.some(({ copy, reader }) => reader.kind === 'cron' && copy.pid !== undefined) ? [RUNNING_JOB] : []),
    ...rest
      .filter((copy) => !plain.includes(copy) || unread.includes(copy))
      .flatMap(({ fileKind }) => (fileKind ? { text: BY_FILE_KIND.get(fileKind) ?? IF_BINARY, commands: [] } : [])),
  ];
}

function isPostfixMap({ fileKind, place }: Copy): boolean {
  return fileKind === 'map' && /\/postfix[^/]*\/.+\.(?:db|lmdb|cdb)$/.test(place);
}

function sourceOfMap(map: string): string {
  return map.replace(/\.\w+$/, '');
}

/** Postfix notices a new map by itself. */
function fixPostfixMap({ place }: Copy): Fix {
  const source = sourceOfMap(place);
  const type = place.slice(source.length + 1);
  // The agent splits the command at spaces.
  const file = wordOf(source, /^\/[\w./@+-]+$/, 'FILE');
  return {
    text: 'Connect the source of the map. The command builds the map again after each change.',
    commands: [`${CONNECT} ${file} --reload-command '/usr/sbin/postmap ${type === 'db' ? '' : `${type}:`}${file}'`],
  };
}

/** An older agent names no readers, but a process is its own. */
function readersOf({ readers = [], place, pid, ports = [] }: Copy): readonly Reader[] {
  if (readers.length > 0 || pid === undefined) return readers;
  return [{ kind: 'process', name: place, pid, source: 'unknown', addresses: ports.map((port) => `:${port}`) }];
}

function programOf({ isToken = true }: Secret, uses: readonly [Use, ...Use[]]): Program {
  const [{ reader, copy: first }] = uses;
  const portFlag = isToken && !first.isLogin ? '--listen' : '--hold';
  return {
    ...reader,
    files: filesOf(uses.map(({ copy }) => copy)),
    opened: filesOf(uses.filter((use) => use.reader.source === 'file').map(({ copy }) => copy)),
    hasArgument: uses.some((use) => use.reader.source === 'arguments'),
    hasSetting: uses.some((use) => use.reader.source !== 'file'),
    hasOnlyRuntimeCopies: uses.every(({ copy }) => copy.fileKind === 'runtime'),
    portFlag: reader.addresses?.length ? portFlag : undefined,
  };
}

/** `ofUnits` are the files that the command of a unit connects. */
function fixProgram({ secret }: Secret, program: Program, ofUnits: readonly string[]): Fix {
  const { kind, name, canMovePort, hasOnlyRuntimeCopies } = program;
  const unconnected = { ...program, files: program.files.filter((file) => !ofUnits.includes(file)) };
  if (kind === 'unit' && isComposeUnit(name)) return fixService(program);
  if (kind === 'container') return fixContainer(secret, unconnected);
  const unit = wordOf(name, /^\w[^/]*\.service$/, 'UNIT');
  if (kind === 'unwrappable' && canMovePort === undefined) return fixUnwrappable(unit, program);
  if (kind === 'unit' || kind === 'unwrappable') return fixUnit(secret, unit, program);
  if (kind === 'wrapped' && hasOnlyRuntimeCopies)
    return {
      text: 'The unit made this copy when systemd last started it, and `rollcall run` restarts only its program. Restart the unit.',
      commands: [`systemctl restart ${unit}`],
    };
  if (kind === 'wrapped')
    return {
      text: `${name} already runs under Rollcall, but has its own copy. If a restart does not end that, repeat its \`${CONNECT}\` with the same flags, and add this secret and its file. If you wrote \`rollcall run\` yourself, connect the file, and add --secret and --file there. In an argument, write {rollcall:VARIABLE}. If you left that variable out with --skip, dismiss the process.`,
      commands: [],
    };
  return fixProcess(secret, unconnected);
}

/** The command finds the files itself, so it names only those that an earlier one has missed. */
function fixService({ name, files, opened, hasFiles, hasSetting, portFlag, addresses = [] }: Program): Fix {
  const connect = `${CONNECT} ${parseComposeUnit(name) ? name : 'compose:PROJECT/SERVICE'}`;
  if (files.length === 0 && !hasSetting)
    return {
      text: 'The container has the secret in a file that the search has not found on the host. If that comes from its image, move the secret into a variable or a mounted file. Then connect the Compose service.',
      commands: [connect],
    };
  if (hasFiles)
    return {
      text: 'The Compose service is connected, but not for this copy. Connect it again. If that changes nothing, `rollcall agent status` on the host says why it has another version.',
      commands: [[connect, ...opened].join(' ')],
    };
  const ports = oneForEachPort(addresses.filter((address) => !LOOPBACK.test(address)));
  const flags = ports.map((one) => `--listen ${wordOf(one.slice(one.lastIndexOf(':')), ADDRESS, ':PORT')}`);
  const advice = ` If it checks the token in HTTP requests, add ${flags.join(' or ')}. ${LISTEN_REFUSES}. ${IF_ELSEWHERE} ${IF_SHARED}`;
  const mayCheck = portFlag === '--listen' && flags.length > 0;
  return { text: `Connect the Compose service.${mayCheck ? advice : ''}`, commands: [connect] };
}

function fixContainer(secret: string, { name, files, hasSetting, pid, isUnconnected }: Program): Fix {
  const { engine, name: own = '' } = parseContainerPlace(name) ?? {};
  const [program, container] = [engine === 'podman' ? engine : 'docker', wordOf(own, /^\w[\w.-]*$/, 'NAME')];
  const connect = files.length > 0 ? [`${CONNECT} ${files.join(' ')}`] : [];
  if (pid === undefined && hasSetting)
    return {
      text: 'A stopped container would start with this version. Create it again after the switch. If you no longer need it or its data, remove it.',
      commands: [...connect, `${program} rm ${container}`],
    };
  if (pid === undefined)
    return { text: 'A stopped container mounts the file. Keep that up to date.', commands: connect };
  const text = [
    `Rollcall does not restart the container ${container}, so each rotation waits until it has the new version.`,
    hasSetting
      ? `Keep the secret in a file, and connect that: \`${CONNECT} FILE\`. Once the host has switched, remove the container, and repeat its \`${program} run\` with \`--env-file FILE\`.`
      : `Once the host has switched and the mounted file is connected, run \`${program} restart ${container}\`. If its image has the secret, mount a file there first.`,
    ...(isUnconnected
      ? [
          `If it checks the token, it refuses callers until then. To allow the switch, run \`rollcall rotation accept ${secret} reader_unconnected --for HOST --reason TEXT\`.`,
        ]
      : []),
    'To leave all this to Rollcall, start it from a Compose file or a systemd unit, and scan again.',
  ];
  return { text: text.join(' '), commands: connect };
}

function fixUnit(secret: string, unit: string, program: Program): Fix {
  const { opened, portFlag, canMovePort, addresses = [], secrets = [] } = program;
  // An older agent does not say whether the port can move. Its host has no fronts, and wraps every unit.
  const hasFronts = canMovePort !== undefined;
  const connect = [CONNECT, unit, ...opened].join(' ');
  // --listen checks the first secret, and --secret leaves out those that it does not name.
  const named = portFlag === '--listen' && secrets.length > 1 ? [...new Set([secret, ...secrets])] : [];
  const secretFlags = named.map((one) => ` --secret ${wordOf(one, /^\w/, 'NAME')}`).join('');
  // Only with a port that can move does the command also work where the kernel cannot divert it.
  const address = (canMovePort ?? true) ? wordOf(addresses.join(' '), ADDRESS, '') : '';
  if (portFlag === '--listen' && address !== '')
    return {
      text: `Connect the unit${hasFronts ? '' : ', which restarts it once'}. ${LISTEN_REFUSES}, so leave it out if the program only sends the token. ${IF_ELSEWHERE} ${IF_SHARED}`,
      commands: [`${connect} --listen ${address}${secretFlags}`],
    };
  if (portFlag === undefined || !hasFronts)
    return { text: `Connect the unit.${portFlag === '--listen' ? ` ${IF_CHECKER}` : ''}`, commands: [connect] };
  const flags = oneForEachPort(addresses).map((one) => `${portFlag} ${wordOf(one, ADDRESS, 'ADDRESS')}`);
  const advice =
    portFlag === '--hold'
      ? `To keep new connections waiting while it restarts, add ${flags.join(' or ')}, unless it has --listen.`
      : `If it checks the token in HTTP requests, add ${flags.join(' or ')}${secretFlags && `, and${secretFlags}`}. ${LISTEN_REFUSES}. ${IF_ELSEWHERE} ${IF_SHARED}`;
  return { text: `Connect the unit. ${advice}`, commands: [connect] };
}

/** A front takes all addresses of a port, and must be given `:PORT` if that is among them. */
function oneForEachPort(addresses: readonly string[]): string[] {
  const byPort = Map.groupBy(addresses, (address) => address.slice(address.lastIndexOf(':')));
  return [...byPort].flatMap(([port, same]) => (same.includes(port) ? port : same.slice(0, 1)));
}

/** On a host before 0.6, `service connect UNIT` refuses such a unit. */
function fixUnwrappable(unit: string, { files, portFlag }: Program): Fix {
  // A restart does not make systemd read a changed unit file.
  const usable = files.filter((file) => !file.includes('/systemd/system/'));
  const text = [
    'Rollcall cannot wrap this unit, so it updates its file, and restarts it. Each such unit needs its own file.',
    ...(usable.length < files.length
      ? ['First move the token from the unit into an EnvironmentFile, and name that.']
      : []),
    ...(portFlag === '--listen'
      ? [
          'If the program checks the token, it would refuse callers during a rotation: follow docs/guides/connect-a-service.md instead.',
        ]
      : []),
  ];
  return { text: text.join(' '), commands: [`${CONNECT} ${usable.join(' ') || 'FILE'} --restart-unit ${unit}`] };
}

function fixProcess(secret: string, { files, opened, portFlag, hasArgument }: Program): Fix {
  const text = [
    opened.length > 0
      ? 'A program without a unit of its own probably reads the file itself. Connect the file, then start the program like this.'
      : 'A process got the token when it started. Start it like this.',
    ...(hasArgument ? ['In its arguments, replace the token with {rollcall:VARIABLE}.'] : []),
    ...(portFlag ? ['Move it to NEW_PORT on loopback. Its ADDRESS closes for this one restart.'] : []),
    ...(portFlag === '--listen' ? [`${LISTEN_REFUSES}, so use --hold if the program only sends it. ${IF_SHARED}`] : []),
  ];
  const flags = [
    ...opened.map((file) => `--file ${file}`),
    portFlag ? `${portFlag} ADDRESS --to NEW_PORT` : '--restart',
  ];
  const run = `rollcall run --secret ${secret} ${flags.join(' ')} -- PROGRAM`;
  return { text: text.join(' '), commands: [...(files.length > 0 ? [`${CONNECT} ${files.join(' ')}`] : []), run] };
}

function fixFiles(text: string, targets: readonly string[]): Fix[] {
  return targets.map((target) => ({ text, commands: [`${CONNECT} ${target}`] }));
}

/** The file that has the copy, or from which a daemon has read it. */
function pathOf({ pid, place, readers }: Copy): string | undefined {
  return pid === undefined && parseContainerPlace(place) === undefined ? place : readers?.[0]?.file;
}

function filesOf(copies: readonly Copy[]): string[] {
  const paths = copies
    .flatMap((copy) => (copy.fileKind === 'runtime' ? [] : (pathOf(copy) ?? [])))
    .map((path) => wordOf(path, /^\//, 'FILE'));
  return [...new Set(paths)].sort();
}

/** Hosts choose these names. One that could pass for a flag, or that is not shown as it is, becomes a placeholder. */
function wordOf(text: string, form: RegExp, placeholder: string): string {
  const isExact = printable(text) === text && !/…|\uFFFD|\[redacted\]/.test(text);
  return isExact && form.test(text) ? shellWord(text) : placeholder;
}
