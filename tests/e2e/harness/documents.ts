/**
 * Parses the commands of a documentation page, so that tests can run them (see `document-world.ts`). A `sh` block
 * contains one command per line, with backslash continuations. A `text` block directly below it is the expected output.
 *
 * Marks are HTML comments above a block, which are invisible on the rendered page. They control how the block runs:
 *
 *     <!-- run: exit 3 -->                  the last command exits with this code instead of 0
 *     <!-- run: until exit 0 -->            the same, but retries each command, as a reader would. A command that is
 *                                           expected to fail is retried until its output matches too
 *     <!-- run: FULL of ./agent-1 -->       replaces FULL with that agent's fingerprint
 *     <!-- run: not here: REASON -->        skips the block
 *
 * The following marks perform a step that the reader must perform too, so the visible text above them must describe
 * it. `findHiddenSteps` checks that.
 *
 *     <!-- run: hub agent-1 agent-2 -->     starts over with the commands of docs/guides/sandbox.md and these hosts
 *     <!-- run: stop ./agent-1 -->          stops the process that uses this directory
 *     <!-- run: with --heartbeat 300ms -->  adds flags to the last command
 *     <!-- run: file ./agent-1.yaml -->     saves the block, in any language, as this file
 *
 * A page that needs more than the sandbox names the test that runs its commands:
 *
 *     <!-- tested by tests/e2e/quickstart.main.test.ts -->
 */

/** One command of a block. */
export interface Step {
  readonly command: string;
  /** The line on which the command starts. */
  readonly line: number;
  /** The expected exit code. */
  readonly exit: number;
  /** Whether the command is retried until it gives the expected result, because of an `until exit` mark. */
  readonly isWaitedFor: boolean;
  /** The flags of the block's `with` mark. The block's last `command` already includes them. */
  readonly extraFlags: string;
  /** State directory of the agent whose fingerprint replaces FULL. */
  readonly fullOf: string | undefined;
}

/** A code block of a page, together with the marks above it. */
export interface Block {
  readonly steps: readonly Step[];
  /** The directories whose hub or agent is stopped before the commands run. */
  readonly stops: readonly string[];
  /** If set, a new sandbox with these hosts starts first. */
  readonly fleet: readonly string[] | undefined;
  /** If set, the reason why the block's commands are skipped. */
  readonly notRun: string | undefined;
  /** A file to write first. */
  readonly file: { readonly path: string; readonly text: string } | undefined;
  /** The output that the page shows. */
  readonly printed: string | undefined;
  /** Start and end offsets of `printed` in the page. */
  readonly printedAt: readonly [number, number];
  /** The spaces before each line of a block inside a list. */
  readonly indent: string;
}

/** Returns the page's `sh` blocks and the blocks that are marked as files, in page order. Throws on an unknown mark. */
export function readBlocks(text: string): readonly Block[] {
  const files = [...text.matchAll(FILE)].map((match) => ({ at: match.index, block: toFile(match) }));
  const commands = [...text.matchAll(BLOCK)].map((match) => ({ at: match.index, block: toBlock(text, match) }));
  return [...files, ...commands].sort((a, b) => a.at - b.at).map(({ block }) => block);
}

/** Returns the path in the page's `tested by` mark, or `undefined` if the page has no such mark. */
export function readTestedBy(text: string): string | undefined {
  return /^<!-- tested by (\S+) -->$/m.exec(text)?.[1];
}

/** Returns the marks whose effect is not mentioned in the text since the previous code block. */
export function findHiddenSteps(text: string): readonly string[] {
  return text.split(/^ *```[^\n]*\n[\s\S]*?^ *```$/m).flatMap((passage) => {
    const visible = passage.replaceAll(/<!--.*?-->/g, '').toLowerCase();
    return [...passage.matchAll(/<!-- run: (hub|stop|with|file)\b(.*?) -->/g)]
      .filter(([, kind = '', rest = '']) => {
        const required = [REQUIRED_WORD[kind] ?? '', ...rest.toLowerCase().replaceAll('./', '').split(' ')];
        return !required.every((word) => visible.includes(word));
      })
      .map(([mark]) => mark);
  });
}

/** For each kind of mark, a word that the visible text must contain in addition to the mark's arguments. */
const REQUIRED_WORD: Readonly<Record<string, string>> = { hub: 'sandbox.md', stop: 'stop' };
const BLOCK = /((?:^ *<!-- run: [^\n]+ -->\n)*)^( *)```sh\n([\s\S]*?)\n\2```(?:\n\n\2```text\n([\s\S]*?)\n\2```)?/gm;
const FILE = /^<!-- run: file (\S+) -->\n```\w+\n([\s\S]*?\n)```/gm;

function toBlock(text: string, match: RegExpExecArray): Block {
  const [all, marks = '', indent = '', body = '', printed] = match;
  const dedent = (lines: string) => lines.replaceAll(new RegExp(`^${indent}`, 'gm'), '');
  const bodyAt = match.index + all.indexOf('```sh\n') + '```sh\n'.length;
  const firstLine = text.slice(0, bodyAt).split('\n').length;
  const read = readMarks(marks, firstLine);
  const commands = splitCommands(dedent(body), firstLine);
  const printedFrom = match.index + all.length - '\n```'.length - indent.length - (printed?.length ?? 0);
  return {
    steps: commands.map((command, index) => toStep(command, read, index === commands.length - 1)),
    stops: read.stops,
    fleet: read.fleet,
    notRun: read.notRun,
    file: undefined,
    printed: printed === undefined ? undefined : dedent(printed),
    printedAt: [printedFrom, printedFrom + (printed?.length ?? 0)],
    indent,
  };
}

function toFile([, path = '', text = '']: RegExpExecArray): Block {
  return { ...NOTHING, file: { path, text } };
}

const NOTHING: Block = {
  steps: [],
  stops: [],
  fleet: undefined,
  notRun: undefined,
  file: undefined,
  printed: undefined,
  printedAt: [0, 0],
  indent: '',
};

interface Marks {
  exit: number;
  isWaitedFor: boolean;
  extraFlags: string;
  fullOf: string | undefined;
  stops: string[];
  fleet: readonly string[] | undefined;
  notRun: string | undefined;
}

function readMarks(text: string, line: number): Marks {
  const marks: Marks = {
    exit: 0,
    isWaitedFor: false,
    extraFlags: '',
    fullOf: undefined,
    stops: [],
    fleet: undefined,
    notRun: undefined,
  };
  for (const [, mark = ''] of text.matchAll(/<!-- run: (.+?) -->/g)) {
    const words = mark.split(' ');
    const rest = words.slice(1);
    const { 1: until, 2: exit } = /^(until )?exit ([0-3])$/.exec(mark) ?? [];
    if (exit !== undefined) Object.assign(marks, { exit: Number(exit), isWaitedFor: until !== undefined });
    else if (words[0] === 'with') marks.extraFlags = ` ${rest.join(' ')}`;
    else if (mark.startsWith('FULL of ') && words.length === 3) marks.fullOf = words[2];
    else if (words[0] === 'stop' && rest.length > 0) marks.stops.push(...rest);
    else if (words[0] === 'hub') marks.fleet = rest;
    else if (mark.startsWith('not here: ')) marks.notRun = mark.slice('not here: '.length);
    else throw new Error(`line ${line}: unknown mark: ${mark}`);
  }
  return marks;
}

function splitCommands(body: string, firstLine: number): readonly { readonly text: string; readonly line: number }[] {
  const commands: { text: string; line: number }[] = [];
  let isContinued = false;
  for (const [index, line] of body.split('\n').entries()) {
    const last = commands.at(-1);
    if (isContinued && last !== undefined) last.text += `\n${line}`;
    else if (line.trim() !== '' && !line.startsWith('#')) commands.push({ text: line, line: firstLine + index });
    isContinued = line.endsWith('\\');
  }
  return commands;
}

function toStep({ text, line }: { text: string; line: number }, marks: Marks, isLast: boolean): Step {
  const command = marks.extraFlags !== '' && isLast ? `${text}${marks.extraFlags}` : text;
  return {
    command,
    line,
    exit: isLast ? marks.exit : 0,
    isWaitedFor: marks.isWaitedFor,
    extraFlags: marks.extraFlags,
    fullOf: marks.fullOf,
  };
}
