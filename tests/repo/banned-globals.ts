/**
 * Finds direct uses of time, randomness, the environment, files and the network. Outside adapters, code must use ports
 * for these, so that the simulator can control them.
 */
import { declaredNames, isNode, lineAt, type Node, parseModule, visit } from './syntax.ts';

export interface Violation {
  readonly line: number;
  readonly what: string;
}

/** `module` is banned because `createRequire` would bypass this check. */
const BANNED_MODULES = /^(?:node:)?(?:fs|fs\/promises|timers|timers\/promises|perf_hooks|module)$/;

/** These modules allow only named imports, because the check cannot follow other kinds. */
const BY_NAME_ONLY = /^(?:node:)?(?:crypto|process)$/;
/** Of these, only names that open no connection are allowed. */
const NETWORK_MODULES = /^(?:node:)?(?:http|https|http2|net|tls|dgram|dns|dns\/promises)$/;
const OFFLINE_NAMES: ReadonlySet<string> = new Set([
  'BlockList',
  'createSecureContext',
  'isIP',
  'isIPv4',
  'isIPv6',
  'STATUS_CODES',
]);
const BANNED_NAMES: ReadonlySet<string> = new Set([
  'default',
  'env',
  'generateKey',
  'generateKeyPair',
  'generateKeyPairSync',
  'generateKeySync',
  'getRandomValues',
  'hrtime',
  'randomBytes',
  'randomFill',
  'randomFillSync',
  'randomInt',
  'randomUUID',
  'randomUUIDv7',
  'subtle',
  'uptime',
  'webcrypto',
]);

/** Globals with their allowed members. The bare name is banned too, because it could be passed around. */
const GLOBALS: ReadonlyMap<string, ReadonlySet<string>> = new Map(
  Object.entries({
    setTimeout: new Set<string>(),
    setInterval: new Set<string>(),
    setImmediate: new Set<string>(),
    performance: new Set<string>(),
    crypto: new Set<string>(),
    fetch: new Set<string>(),
    WebSocket: new Set<string>(),
    require: new Set<string>(),
    globalThis: new Set<string>(),
    global: new Set<string>(),
    Date: new Set(['parse', 'UTC']),
    AbortSignal: new Set(['any', 'abort']),
  }),
);

/** Globals with a few members that are banned. */
const MEMBERS_OF: ReadonlyMap<string, ReadonlySet<string>> = new Map(
  Object.entries({
    Math: new Set(['random']),
    process: new Set(['env', 'hrtime', 'uptime']),
    Temporal: new Set(['Now']),
  }),
);

export function findBanned(path: string, text: string): readonly Violation[] {
  const { program } = parseModule(path, text);
  const declared = declaredNames(program);
  const found: Violation[] = [];
  visit(program, (node, parents) => {
    for (const what of [...bannedImports(node), bannedGlobal(node, parents, declared)]) {
      if (what !== undefined) found.push({ line: lineAt(text, node.start), what });
    }
  });
  return found;
}

function bannedImports(node: Node): readonly string[] {
  const source = node['source'];
  if (!isNode(source) || [node['importKind'], node['exportKind']].includes('type')) return [];
  const specifier = String(source['value']);
  if (BANNED_MODULES.test(specifier)) return [specifier];
  const specifiers = node['specifiers'];
  const isValue = (one: Node): boolean => ![one['importKind'], one['exportKind']].includes('type');
  const names = Array.isArray(specifiers) ? specifiers.filter(isNode).filter(isValue).map(importedName) : ['*'];
  if (NETWORK_MODULES.test(specifier)) return names.filter((name) => !OFFLINE_NAMES.has(name));
  if (!BY_NAME_ONLY.test(specifier)) return [];
  return names.filter((name) => name === '*' || BANNED_NAMES.has(name));
}

/** The exported name, or `*` for the whole module. */
function importedName(specifier: Node): string {
  if (specifier.type === 'ImportDefaultSpecifier') return 'default';
  const name = specifier[specifier.type === 'ExportSpecifier' ? 'local' : 'imported'];
  return isNode(name) ? String(name['name'] ?? name['value']) : '*';
}

function bannedGlobal(node: Node, parents: readonly Node[], declared: ReadonlySet<string>): string | undefined {
  if (node.type !== 'Identifier') return undefined;
  const name = String(node['name']);
  const parent = parents.at(-1);
  if (parent === undefined || declared.has(name) || isOnlyAName(node, parent)) return undefined;
  const member =
    parent.type === 'MemberExpression' && parent['object'] === node ? (memberName(parent) ?? '<computed>') : undefined;
  const label = member === undefined ? name : `${name}.${member}`;
  const harmful = MEMBERS_OF.get(name);
  if (harmful !== undefined && (member === undefined || member === '<computed>' || harmful.has(member))) return label;
  const harmless = GLOBALS.get(name);
  if (harmless === undefined || (member !== undefined && harmless.has(member))) return undefined;
  return name === 'Date' && isDateOfSomething(node, parent) ? undefined : label;
}

/** `new Date(ms)` and `x instanceof Date` do not read the clock. */
function isDateOfSomething(node: Node, parent: Node): boolean {
  if (parent.type === 'BinaryExpression') return parent['operator'] === 'instanceof' && parent['right'] === node;
  return parent.type === 'NewExpression' && parent['callee'] === node && (parent['arguments'] as unknown[]).length > 0;
}

/** A property's or a method's own name is not a use of the global of that name. */
function isOnlyAName(node: Node, parent: Node): boolean {
  const isKey = parent['key'] === node && parent['computed'] !== true && parent['shorthand'] !== true;
  const isMember = parent.type === 'MemberExpression' && parent['property'] === node && parent['computed'] !== true;
  return isKey || isMember || /^(?:Import|Export)\w*Specifier$/.test(parent.type) || parent.type === 'LabeledStatement';
}

function memberName(node: Node): string | undefined {
  const property = node['property'];
  if (!isNode(property)) return undefined;
  if (node['computed'] === true) return typeof property['value'] === 'string' ? property['value'] : undefined;
  return String(property['name']);
}
