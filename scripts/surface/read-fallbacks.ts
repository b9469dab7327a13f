/** Finds the constant that the code uses when an input is absent: `options.name ?? VALUE`, or `{ name = VALUE }`. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type ESTree, parseSync, Visitor } from 'vite';

export interface Fallback {
  readonly name: string;
  /** Below `packages`. */
  readonly file: string;
  readonly value: unknown;
}

type Constants = ReadonlyMap<string, ESTree.Expression>;
type Limits = Readonly<Record<string, unknown>>;

/** The name for all constants that call themselves a default, so that each may be renamed. */
export const CONSTANT = 'constant';
const TAKES_INPUT =
  /^(?:agent|cli|hub|run)\/|^(?:protocol|wire)\/.*config|^platforms\/.*\/(?:provider|field-formats)\.ts$/;
/** What the code calls an object of flags, settings or fields of a request. */
const INPUT_OBJECT = /^(?:options|config|item|given|body|query|request)$/;

export function readFallbacks(root: string, limits: Limits): readonly Fallback[] {
  const cwd = join(root, 'packages');
  const sources = globSync('{agent,platforms,cli,core,hub,protocol,run,wire}/src/**/*.ts', { cwd })
    .filter((file) => !/\.(?:test|fixture)\.ts$|\/(?:testing|legacy|output)\//.test(file))
    .sort()
    .map((file) => ({ file, text: readFileSync(join(cwd, file), 'utf8') }))
    .filter(({ file, text }) => TAKES_INPUT.test(file) || /^export const [A-Z_]+\b/m.test(text))
    .map(({ file, text }) => ({ file, program: parseSync(file, text, { preserveParens: false }).program }));
  const exported = sources.flatMap(({ program }) =>
    constantsIn(program.body.filter(({ type }) => type === 'ExportNamedDeclaration')),
  );
  return sources
    .filter(({ file }) => TAKES_INPUT.test(file))
    .flatMap(({ file, program }) => {
      const own = constantsIn(program.body);
      const constants = new Map([...exported, ...own]);
      const named = own.filter(([name]) => name.startsWith('DEFAULT_')).map(([, node]) => [CONSTANT, node] as const);
      return [...named, ...findFallbacks(program)]
        .map(([name, node]) => ({ name, file, value: evaluate(node, constants, limits) }))
        .filter(({ value }) => value !== undefined);
    });
}

function findFallbacks(program: ESTree.Program): readonly (readonly [string, ESTree.Expression])[] {
  const found: [string, ESTree.Expression][] = [];
  new Visitor({
    LogicalExpression({ operator, left, right }) {
      if (operator === '??') for (const name of namesIn(left)) found.push([name, right]);
    },
    MemberExpression(node) {
      if (node.property.type === 'Identifier' && node.property.name.includes('Default')) found.push([CONSTANT, node]);
    },
    Property({ key, value }) {
      if (key.type === 'Identifier' && value.type === 'AssignmentPattern') found.push([key.name, value.right]);
    },
  }).visit(program);
  // A literal 0 starts a count.
  return found.filter(([, node]) => node.type !== 'Literal' || node.value !== 0);
}

function namesIn(node: ESTree.Expression): readonly string[] {
  if (node.type === 'Identifier') return [node.name];
  if (node.type === 'LogicalExpression') return namesIn(node.left);
  if (node.type !== 'MemberExpression' || node.object.type !== 'Identifier') return [];
  return INPUT_OBJECT.test(node.object.name) && node.property.type === 'Identifier' ? [node.property.name] : [];
}

function constantsIn(statements: ESTree.Program['body']): readonly (readonly [string, ESTree.Expression])[] {
  return statements
    .map((node) => (node.type === 'ExportNamedDeclaration' ? node.declaration : node))
    .flatMap((node) => (node?.type === 'VariableDeclaration' ? node.declarations : []))
    .flatMap(({ id, init }) =>
      id.type === 'Identifier' && /^[A-Z]|^default/.test(id.name) && init !== null ? [[id.name, init] as const] : [],
    );
}

/** Returns `undefined` for what is not constant, and for an empty value, which only says that there is none. */
function evaluate(node: ESTree.Node | null | undefined, constants: Constants, limits: Limits): unknown {
  const inner = (part: ESTree.Node | null | undefined): unknown => evaluate(part, constants, limits);
  if (node?.type === 'Literal') return node.value === '' || node.value === null ? undefined : node.value;
  if (node?.type === 'Identifier') return inner(constants.get(node.name));
  if (node?.type === 'TSAsExpression') return inner(node.expression);
  if (node?.type === 'BinaryExpression' && node.operator === '*')
    return Number(inner(node.left)) * Number(inner(node.right)) || undefined;
  if (node?.type === 'ArrayExpression') {
    const items = node.elements.map(inner);
    return items.length === 0 || items.includes(undefined) ? undefined : items;
  }
  const isLimit =
    node?.type === 'MemberExpression' && node.object.type === 'Identifier' && node.object.name === 'limits';
  return isLimit && node.property.type === 'Identifier' ? limits[node.property.name] : undefined;
}
