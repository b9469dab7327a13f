/**
 * Extracts settings from a PHP configuration file, such as wp-config.php, so that Rollcall can find a secret or a
 * database login in it. A setting is a value that the file assigns to a variable, constant, property or array key. The
 * file is parsed but never run, so a value that the code computes is reported as a "doubt": a setting with no value and
 * a reason.
 */
import type { EnvVariable } from '@rollcall/core/keys';
import { Engine } from 'php-parser';
import { doubt, type Setting, type Unreadable } from './setting.ts';

/** The fields of php-parser's nodes that matter here. Its own types do not distinguish nodes by `kind`. */
interface Node {
  readonly kind: string;
  readonly loc?: { readonly start: { readonly line: number } };
  readonly name?: string | Node;
  readonly value?: string | Node | null;
  readonly raw?: string;
  readonly operator?: string;
  readonly left?: Node;
  readonly right?: Node;
  readonly what?: Node;
  readonly offset?: Node | false;
  readonly key?: Node | null;
  readonly variable?: Node;
  readonly defaultValue?: Node | null;
  readonly arguments?: readonly Node[];
}

interface Assignment {
  readonly path: readonly string[];
  readonly value: Node;
  /** Whether the result depends on the earlier value, as with `.=` and `??=`. */
  readonly isUpdate?: boolean;
}

/** Matches variables that contain all settings, such as `$config`. Their names are left out of a setting's path. */
const WHOLE = /^(?:config|conf|cfg|settings|this)$/i;
const SECRET_NAME = /pass|secret|token|key$|salt$/i;
const LITERALS = ['string', 'number', 'nowdoc'];
const PLACEHOLDERS = ['nullkeyword', 'boolean', 'array'];

/** Returns the settings of the file, or the line and the reason if it cannot be parsed. */
export function readPhp(text: string): Setting[] | Unreadable {
  const engine = new Engine({ ast: { withPositions: true }, lexer: { short_tags: true } });
  try {
    const program = text.includes('<?') ? engine.parseCode(text, 'configuration') : engine.parseEval(text);
    return toSettings(findAssignments(program, []));
  } catch (error) {
    // The parser's own message may quote a secret.
    return { line: (error as { lineNumber?: number }).lineNumber ?? 1, problem: 'invalid PHP' };
  }
}

/** Returns all assignments in a part of the syntax tree. `outer` is the path of the array that contains the part. */
function findAssignments(part: unknown, outer: readonly string[]): Assignment[] {
  if (typeof part !== 'object' || part === null) return [];
  const own = readAssignment(part as Node, outer);
  if (own !== undefined) return [own, ...findAssignments(own.value, own.value.kind === 'array' ? own.path : outer)];
  return Object.entries(part).flatMap(([field, child]) => (field === 'loc' ? [] : findAssignments(child, outer)));
}

function readAssignment(node: Node, outer: readonly string[]): Assignment | undefined {
  const assign = (path: readonly string[] | undefined, value: Node['value']): Assignment | undefined =>
    path && typeof value === 'object' && value !== null ? { path, value } : undefined;
  switch (node.kind) {
    case 'assign':
    case 'assignref': {
      const found = assign(pathOf(node.left), node.right);
      return found && { ...found, isUpdate: node.operator !== '=' };
    }
    case 'entry':
      return assign(keyOf(node.key) === '' ? undefined : [...outer, keyOf(node.key)], node.value);
    case 'constant':
    case 'property':
    case 'parameter':
      return assign([nameOf(node)], node.value);
    case 'staticvariable':
      return assign(pathOf(node.variable), node.defaultValue);
    case 'call': {
      const [name, value] = node.arguments ?? [];
      return assign(/^\\?define$/i.test(nameOf(node.what)) && keyOf(name) !== '' ? [keyOf(name)] : undefined, value);
    }
    default:
      return undefined;
  }
}

/** Returns the path of `$a`, `$a['b']` or `$a->b`. */
function pathOf(target: Node | undefined): string[] | undefined {
  if (target?.kind === 'variable') return WHOLE.test(nameOf(target)) ? [] : [nameOf(target)];
  if (!target?.kind.endsWith('lookup')) return undefined;
  const offset = target.offset || undefined;
  return [...(pathOf(target.what) ?? []), target.kind === 'offsetlookup' ? keyOf(offset) : nameOf(offset)];
}

function nameOf(node: Node | undefined): string {
  return typeof node?.name === 'object' ? nameOf(node.name) : (node?.name ?? '');
}

/** Returns the text of a string literal that is usable as part of a path, or `''`. */
function keyOf(node: Node | null | undefined): string {
  return node?.kind === 'string' && typeof node.value === 'string' && /^[\w.-]+$/.test(node.value) ? node.value : '';
}

/**
 * Turns assignments into settings. A computed value is included, as a doubt, only if it is partly literal text, if its
 * name suggests a secret, or if the file also assigns a literal to the same path.
 */
function toSettings(assignments: readonly Assignment[]): Setting[] {
  const literalPaths = new Set(assignments.filter(isLiteral).map(({ path }) => path.join('/')));
  const settings: Setting[] = [];
  const seen = new Set<string>();
  for (const assignment of assignments) {
    const { path, value } = assignment;
    const id = path.join('/');
    const line = value.loc?.start.line ?? 1;
    const isPartlyText = value.kind === 'encapsed' || value.left?.kind === 'string';
    const mayMatter = isPartlyText || literalPaths.has(id) || SECRET_NAME.test(path.at(-1) ?? '');
    if (isLiteral(assignment)) {
      settings.push({ path, reading: readLiteral(value, line) });
      for (let length = 1; length <= path.length; length += 1) seen.add(path.slice(0, length).join('/'));
    } else if (seen.has(id) && !assignment.isUpdate && value.kind !== 'array') {
      // A computed value replaces an earlier setting, or the whole array that contains it, so add a doubt for each one.
      // Skip existing doubts, because each further replacement would double their number.
      const replaced = settings.filter(
        (one) => one.reading.value !== null && path.every((part, at) => one.path[at] === part),
      );
      settings.push(...replaced.map((one) => ({ ...one, reading: doubt(line, 'the program computes it') })));
    } else if (mayMatter && !PLACEHOLDERS.includes(value.kind)) {
      settings.push({ path, reading: doubt(line, 'the program computes it') });
    }
  }
  return settings.map(({ path, reading }) => ({ path: nameDatabase(path), reading }));
}

function isLiteral({ value, isUpdate }: Assignment): boolean {
  return !isUpdate && LITERALS.includes(value.kind);
}

function readLiteral({ kind, raw = '', value }: Node, line: number): EnvVariable {
  const text = typeof value === 'string' ? value : '';
  if (text.includes('\n')) return doubt(line, 'the value has a line break');
  if (kind !== 'string') return { line, value: text };
  // Decode the raw text here. php-parser replaces escapes in two passes, and so misreads an escaped backslash that
  // precedes another escape.
  if (raw.startsWith("'")) return { line, value: raw.slice(1, -1).replaceAll(/\\(['\\])/g, '$1') };
  return raw.includes('\\') ? doubt(line, 'it contains an escape sequence in double quotes') : { line, value: text };
}

/**
 * Rewrites names such as Debian's `$dbpass`, Nextcloud's `dbpassword` and MediaWiki's `$wgDBpassword` to the form
 * `db_…`, so that they are recognized as parts of a database login.
 */
function nameDatabase(path: readonly string[]): string[] {
  return path.map((part) =>
    part
      .replace(/^(?:wg)?db(user|pass|password|name|host|server|port|type)$/i, 'db_$1')
      .replace(/^db_server$/, 'db_host'),
  );
}
