/**
 * Reads and validates a fleet file: the YAML that declares the hub's hosts, pools, secrets and operators for `rollcall
 * apply`. It can be split over several files and YAML documents, which are merged. The reader records the file and line
 * of every key, so that problems can be reported with their location, even those that are found later.
 */
import { RollcallError } from '@rollcall/core/errors';
import { checkFleetFile, type FileProblem, type FleetFile } from '@rollcall/core/internal/fleet-file';
import { joinSplitRanges } from '@rollcall/core/internal/policy';
import { containsSecret } from '@rollcall/core/rotation';
import { isMap, isScalar, isSeq, LineCounter, type Node, type YAMLSeq } from 'yaml';
import { type ConfigSource, parseDocuments } from '../config/plain-yaml.ts';
import { readNode, type Shape } from './read-node.ts';
import { fleetFile } from './schema.ts';

/**
 * The last line that `--prune` requires in each YAML file. A truncated YAML file is usually still valid, and pruning
 * would then remove everything that the missing part declares.
 */
export const END_LINE = '# end';
const NO_FLEET_FILE = 'is empty or is not a fleet file; a fleet file starts with `version: 1`';

export interface ReadFleetFile {
  readonly file: FleetFile;
  /** Messages that say how the reader interpreted ambiguous input. */
  readonly notes: readonly string[];
  /** Formats each problem as `FILE:LINE: PATH: TEXT`, sorted by file and line. */
  locate(problems: readonly FileProblem[]): string[];
}

interface ReadOptions {
  /** Whether the file is for `--prune`, which requires `END_LINE`. */
  readonly prune?: boolean;
  /** Adds to the merged file before the rules in `checkFleetFile` are checked. */
  readonly complete?: (file: FleetFile) => FleetFile;
}

interface Place {
  readonly file: string;
  readonly line: number;
}

type Located = FileProblem & { readonly place?: Place | undefined };

/** The merged result of the documents that have been read so far. */
interface Reading {
  readonly sections: Record<string, unknown>;
  /** The location of each key, by its path joined with spaces. The empty path is always present. */
  readonly places: Map<string, Place>;
  readonly malformed: Located[];
  readonly notes: Located[];
}

/**
 * Parses, merges and validates the given files. Throws `fleet_file_invalid` with all problems found, which include a
 * line that appears to contain a credential.
 */
export function readFleetFile(
  given: ConfigSource | readonly ConfigSource[],
  { prune = false, complete }: ReadOptions = {},
): ReadFleetFile {
  const sources = [given].flat();
  const files = sources.map(({ file }) => file);
  const reading: Reading = { sections: {}, places: new Map(), malformed: [], notes: [] };
  const { places, malformed } = reading;
  const locate = (all: readonly Located[]): string[] =>
    all
      .map(({ path, text, place = findPlace(path, places) }) => ({
        ...place,
        text: `${path.join('.') || 'the file'}: ${text}`,
      }))
      .sort((a, b) => files.indexOf(a.file) - files.indexOf(b.file) || a.line - b.line)
      .map(({ file, line, text }) => `${file}:${line}: ${text}`);

  const inLines = parse(sources).flatMap(({ source, tops, counter }) => {
    const placeOf = (node: Node): Place => ({ file: source.file, line: counter.linePos(node.range?.[0] ?? 0).line });
    for (const top of tops) readDocument(top, top === tops[0], placeOf, reading);
    // A JSON file needs no end line, because its closing brace shows that it is complete.
    return checkLines(source, prune && !(tops.length === 1 && isMap(tops[0]) && tops[0].flow));
  });
  const written = reading.sections as unknown as FleetFile;
  const file = complete?.(written) ?? written;
  // An invalid field is left out, and must not be reported again as missing.
  const reported = new Set(malformed.flatMap(({ path }) => [path.join(' '), path.slice(0, -1).join(' ')]));
  const broken = checkFleetFile(file).filter(({ path }) => !reported.has(path.join(' ')));
  const problems = [...malformed, ...broken, ...inLines];
  if (problems.length > 0) throw new RollcallError('fleet_file_invalid', { problems: locate(problems) });
  return { file, notes: locate(reading.notes), locate };
}

function parse(sources: readonly ConfigSource[]): { source: ConfigSource; tops: Node[]; counter: LineCounter }[] {
  const problems: string[] = [];
  const parsed = sources.map((source) => {
    const counter = new LineCounter();
    const tops = parseDocuments(source, counter, problems);
    for (const top of tops.filter((one) => !isMap(one)))
      problems.push(`${source.file}:${counter.linePos(top.range?.[0] ?? 0).line}: ${NO_FLEET_FILE}`);
    return { source, tops, counter };
  });
  if (problems.length === 0 && parsed.every(({ tops }) => tops.length === 0))
    problems.push(`${sources[0]?.file}:1: ${NO_FLEET_FILE}`);
  if (problems.length > 0) throw new RollcallError('fleet_file_invalid', { problems });
  return parsed;
}

/**
 * Merges one document into `reading`. Each pool, secret and so on may be declared in only one document, so their order
 * never matters. Only the first document of each file must specify `version`.
 */
function readDocument(top: Node, isFirstOfFile: boolean, placeOf: (node: Node) => Place, reading: Reading): void {
  const { sections, places, malformed, notes } = reading;
  const own = new Map([['', placeOf(top)]]);
  const shape = { ...fleetFile, ...(!isFirstOfFile && { required: [] }) } as Shape;
  const read = readNode(top, shape, [], {
    mark: (path, node) => own.set(path.join(' '), placeOf(node)),
    report(path, text, node) {
      malformed.push({ path, text, place: node ? placeOf(node) : findPlace(path, own) });
    },
    finish(path, node, value) {
      if (path.length === 3 && path[0] === 'secrets' && typeof value === 'string') return value.trim();
      if (path.length !== 4 || path[2] !== 'policy') return value;
      // Each field of a policy is a single line, so remove the line break that a block scalar adds.
      if (typeof value === 'string') return value.replace(/\n+$/, '');
      if (!isSeq(node)) return value;
      const joined = joinSplitRanges(value as string[], (at) => isSplitByCommas(node, at));
      for (const text of joined.notes) notes.push({ path, text });
      return joined.ranges;
    },
  }) as Record<string, unknown>;
  for (const [section, content] of Object.entries(read)) {
    const before = sections[section];
    if (before === undefined || typeof content !== 'object') sections[section] = content;
    else if (Array.isArray(content)) sections[section] = [...new Set([...(before as string[]), ...content])];
    else {
      for (const name of Object.keys(content as object).filter((key) => Object.hasOwn(before as object, key))) {
        const { file, line } = places.get(`${section} ${name}`) as Place;
        const text = `is also declared in ${file}:${line}; keep one of the two`;
        malformed.push({ path: [section, name], text, place: own.get(`${section} ${name}`) });
      }
      Object.assign(before as object, content);
    }
  }
  for (const [path, place] of own) places.set(path, place);
}

/** Returns the location of `path`, or else that of the closest parent with a known location. */
function findPlace(path: readonly string[], places: ReadonlyMap<string, Place>): Place {
  return places.get(path.join(' ')) ?? findPlace(path.slice(0, -1), places);
}

/**
 * Returns whether the item at `at` could be part of a value that YAML split at a comma, as in `[Mon,Tue 09:00-17:00]`.
 * That is not possible for a quoted item, or in a list with one line for each item.
 */
function isSplitByCommas({ flow, items }: YAMLSeq, at: number): boolean {
  const item = items[at];
  return flow === true && isScalar(item) && item.type === 'PLAIN';
}

/**
 * Returns a problem for each line that contains a credential, and one if a required `END_LINE` is missing. Comments are
 * checked too, because they are committed to git like the rest.
 */
function checkLines({ file, text: content }: ConfigSource, needsEnd: boolean): Located[] {
  const lines = content.trimEnd().split('\n');
  const problem = (line: number, text: string): Located => ({ path: [], place: { file, line }, text });
  const problems = lines.flatMap((text, at) =>
    containsSecret(text, [])
      ? problem(at + 1, 'contains a credential; remove it from the file, and rotate the credential')
      : [],
  );
  if (!needsEnd || lines.at(-1)?.trim() === END_LINE) return problems;
  const text = `may be truncated; if the file is complete, add \`${END_LINE}\` as its last line, which --prune requires`;
  return [...problems, problem(lines.length, text)];
}
