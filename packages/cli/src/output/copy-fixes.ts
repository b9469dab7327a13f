/** Chooses the commands that keep the copies on a host up to date. None removes a token from a file, because a program may read it. */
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
  readonly portFlag: '--listen' | '--hold' | undefined;
}

const CONNECT = 'rollcall service connect';
const RUNNING_JOB: Fix = { text: 'A running cron job keeps its token. Wait until it has ended.', commands: [] };
const IF_SENDER =
  '--listen refuses requests without the token, so use --hold if the program only sends it. If it also has a login page or other keys, add --share-port, and a --ready-path that needs the token.';

const IF_BINARY =
  'Rollcall does not rewrite a binary file or an archive. If a program uses this copy, give it the token in a text file or a variable, and connect that.';
const BY_FILE_KIND: ReadonlyMap<string, string> = new Map([
  [
    'database',
    'Rollcall does not rewrite a database. If its program uses this copy, give it the token in a text file or a variable, and connect that. Or change it in that program at each rotation.',
  ],
  [
    'map',
    'Rollcall does not rewrite a compiled map. Connect its source file, with a --reload-command that builds the map again. Then dismiss the map.',
  ],
  [
    'log',
    'A log has the token, so its readers have it too. Keep the program from logging it, dismiss this copy, and rotate.',
  ],
  [
    'cache',
    'A cache has the token. Connect the file that it is built from, with a --reload-command that clears the cache. Then dismiss the cache.',
  ],
]);

export function chooseFixes(secret: Secret, copies: readonly Copy[]): Fix[] {
  const plain = copies.filter(({ hash, fileKind }) => (hash ?? fileKind) === undefined);
  const uses = plain.flatMap((copy) => readersOf(copy).map((reader): Use => ({ copy, reader })));
  const programs = [...Map.groupBy(uses, ({ reader }) => `${reader.name} ${reader.pid}`).values()].map((same) =>
    programOf(secret, same as [Use, ...Use[]]),
  );
  const ofDaemons = programs.filter(({ kind }) => kind !== 'cron').flatMap(({ files }) => files);
  const ofJobs = programs.flatMap(({ files }) => files).filter((file) => !ofDaemons.includes(file));
  const unknown = filesOf(plain.filter((copy) => readersOf(copy).length === 0));
  const crowded = plain.filter(({ readers = [] }) => readers.length >= limits.readersPerCopy);
  return [
    ...programs.filter(({ kind }) => kind !== 'cron').map((program) => fixProgram(secret, program)),
    ...fixFiles(
      'Keep the files of cron jobs up to date.',
      ofJobs.length === 0 ? [] : [[...new Set(ofJobs)].sort().join(' ')],
    ),
    ...fixFiles(
      'Connect each file, and leave the token in it: Rollcall cannot tell which program reads it. That is enough for a job, or for PHP, which reads it at each request. For a daemon, add its unit to the command. If it has no unit, also start it with `rollcall run` and --file. If it reads the file again by itself, only add `--reload-command /bin/true`.',
      unknown,
    ),
    ...fixFiles(
      'More programs may read this file than a host can list. Connect each.',
      filesOf(crowded).map((file) => `UNIT ${file}`),
    ),
    ...(uses.some(({ copy, reader }) => reader.kind === 'cron' && copy.pid !== undefined) ? [RUNNING_JOB] : []),
    ...copies.flatMap(({ fileKind }) =>
      fileKind ? { text: BY_FILE_KIND.get(fileKind) ?? IF_BINARY, commands: [] } : [],
    ),
    ...copies.flatMap(({ hash }) => (hash === undefined ? [] : fixHash(secret, hash))),
  ];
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
    portFlag: reader.addresses?.length ? portFlag : undefined,
  };
}

function fixProgram({ secret }: Secret, program: Program): Fix {
  const { kind, name } = program;
  const unit = wordOf(name, /^\w[^/]*\.service$/, 'UNIT');
  if (kind === 'unit') return fixUnit(secret, unit, program);
  if (kind === 'unwrappable') return fixUnwrappable(unit, program);
  if (kind === 'wrapped')
    return {
      text: `${name} already runs under Rollcall, but has its own copy. If a restart does not end that, repeat its \`${CONNECT}\` with the same flags, and add this secret and its file. If you wrote \`rollcall run\` yourself, connect the file, and add --secret and --file there. In an argument, write {rollcall:VARIABLE}. If you left that variable out with --skip, dismiss the process.`,
      commands: [],
    };
  return fixProcess(secret, program);
}

function fixUnit(secret: string, unit: string, { opened, portFlag, addresses = [], secrets = [] }: Program): Fix {
  const address = wordOf(addresses.join(' '), /^[\da-f.:[\]]+$/, 'ADDRESS');
  const isChecked = portFlag === '--listen';
  // --listen checks the first secret, and --secret leaves out those that it does not name.
  const named = isChecked && secrets.length > 1 ? [...new Set([secret, ...secrets])] : [];
  const flags = [
    ...(portFlag ? [portFlag, address] : []),
    ...named.map((one) => `--secret ${wordOf(one, /^\w/, 'NAME')}`),
  ];
  const text = [
    'Connect the unit, which restarts it once.',
    ...(isChecked ? [IF_SENDER] : []),
    ...(addresses.length > 1 ? ['It has several addresses: name the one that its callers use.'] : []),
  ];
  return { text: text.join(' '), commands: [[CONNECT, unit, ...opened, ...flags].join(' ')] };
}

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
    ...(portFlag === '--listen' ? [IF_SENDER] : []),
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

function fixHash({ secret }: Secret, hash: string): Fix {
  return {
    text: `A program that checks this hash will refuse the next version, and no rotation waits for it. Managed files do not rewrite hashes. Copy the file to TEMPLATE, with {{send | ${hash}}} in place of the hash. Start the program like this, with {template} in place of the file's path, and then dismiss the file. For Basic authentication, add --basic-user USER. For a unit, follow docs/guides/connect-a-service.md#if-it-stores-a-hash.`,
    commands: [`rollcall run --secret ${secret} --template TEMPLATE --listen ADDRESS --to NEW_PORT -- PROGRAM`],
  };
}

function filesOf(copies: readonly Copy[]): string[] {
  const paths = copies
    .flatMap(({ pid, place, readers }) => (pid === undefined ? place : (readers?.[0]?.file ?? [])))
    .map((path) => wordOf(path, /^\//, 'FILE'));
  return [...new Set(paths)].sort();
}

/** Hosts choose these names. One that could pass for a flag, or that is not shown as it is, becomes a placeholder. */
function wordOf(text: string, form: RegExp, placeholder: string): string {
  const isExact = printable(text) === text && !/…|\uFFFD|\[redacted\]/.test(text);
  return isExact && form.test(text) ? shellWord(text) : placeholder;
}
