/**
 * Reads the exports of TypeScript modules with the compiler's API, and converts their types to shapes. A shape
 * describes a type in the notation of `shape.ts`, and a surface is the table of all shapes that users can depend on.
 * The release tests compare the current surface with those of released versions to find incompatible changes.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  API,
  type Checker,
  ElementFlags,
  ObjectFlags,
  type Project,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type TupleType,
  type Type,
  TypeFlags,
  type Symbol as TypeSymbol,
} from 'typescript/unstable/sync';
import { type Call, type Shape, type Surface, union } from './shape.ts';

/**
 * Types that are recorded only by name: the internal state and tables of a hub or an agent. Programs only pass these
 * values along, so their fields are not part of the surface.
 */
const opaque = new Set(['Hub', 'AgentState', 'Schema', 'HostEntry']);

/**
 * Returns the surface of the given modules. `modules` maps a module's name to its source file. The surface has an entry
 * `export MODULE NAME` for each exported value, and `type MODULE NAME` for each exported type. Throws if a file is not
 * a module.
 */
export function readTypes(root: string, modules: Readonly<Record<string, string>>): Surface {
  return withTypes(root, Object.values(modules), (project, reader) => {
    for (const [name, file] of Object.entries(modules)) {
      const source = project.program.getSourceFile(file);
      const module = source && project.checker.getSymbolAtLocation(source);
      if (module === undefined) throw new Error(`${file} is not a module`);
      for (const symbol of project.checker.getExportsOfModule(module)) reader.addExport(name, symbol);
    }
  });
}

/**
 * Opens `files` as a temporary TypeScript project, calls `read` with the project and a new reader, and returns the
 * surface that the reader has collected. Throws if the compiler cannot open the project.
 */
export function withTypes(
  root: string,
  files: readonly string[],
  read: (project: Project, reader: TypeReader) => void,
): Surface {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-surface-'));
  const config = join(dir, 'tsconfig.json');
  const compilerOptions = {
    composite: false,
    noEmit: true,
    customConditions: ['rollcall-source'],
    typeRoots: [join(root, 'node_modules/@types')],
  };
  writeFileSync(config, JSON.stringify({ extends: join(root, 'tsconfig.base.json'), compilerOptions, files }));
  const api = new API({ cwd: dir });
  try {
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    if (project === undefined) throw new Error(`TypeScript cannot open the sources in ${root}`);
    const reader = new TypeReader(project.checker);
    read(project, reader);
    return reader.surface;
  } finally {
    api.close();
    rmSync(dir, { recursive: true });
  }
}

/** Converts the compiler's types to shapes. Each named type of this repository is stored once, as the entry `#NAME`. */
class TypeReader {
  readonly surface: Record<string, Shape> = {};
  readonly #checker: Checker;
  /** The shapes of the types that are already converted, by type id. */
  readonly #shapes = new Map<number, Shape>();
  /** The ids of unnamed types whose conversion has started. It is used to detect recursion. */
  readonly #open = new Set<number>();

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  /** Adds the entries for one export to the surface: one if it is a value, and one if it is a type. */
  addExport(module: string, exported: TypeSymbol): void {
    const symbol = exported.flags & SymbolFlags.Alias ? this.#checker.getAliasedSymbol(exported) : exported;
    // A re-export from a dependency is recorded as `any`, because its type changes with that dependency.
    const shapeOf = (type: Type | undefined) => (isOurs(symbol) ? this.#shape(type) : 'any');
    if (symbol.flags & SymbolFlags.Value) {
      this.surface[`export ${module} ${exported.name}`] = shapeOf(this.#checker.getTypeOfSymbol(symbol));
    }
    if (symbol.flags & SymbolFlags.Type) {
      this.surface[`type ${module} ${exported.name}`] = shapeOf(this.#checker.getDeclaredTypeOfSymbol(symbol));
    }
  }

  /** Returns the shape of a type, and adds any named types that it uses to the surface. */
  shapeOf(type: Type | undefined): Shape {
    return this.#shape(type);
  }

  #shape(type: Type | undefined): Shape {
    if (type === undefined) return 'unknown';
    const known = this.#shapes.get(type.id) ?? primitiveOf(type);
    if (known !== undefined) return known;
    if (type.flags & TypeFlags.Instantiable) return this.#shape(this.#constraintOf(type));
    const symbol = type.getAliasSymbol() ?? type.getSymbol();
    const isNamed = symbol !== undefined && isOurs(symbol) && /^[A-Z]/.test(symbol.name);
    if (isNamed && opaque.has(symbol.name)) return symbol.name;
    // A type without a name needs a reference only if it contains itself.
    if (isNamed || this.#open.has(type.id)) return this.#define(isNamed ? symbol.name : 'Recursive', type);
    this.#open.add(type.id);
    const shape = this.#expand(type);
    this.#shapes.set(type.id, shape);
    return shape;
  }

  #constraintOf(type: Type): Type | undefined {
    const constraint = this.#checker.getBaseConstraintOfType(type);
    return constraint?.id === type.id ? undefined : constraint;
  }

  /** Stores the shape of a type in the surface under a unique `#NAME`, and returns that reference. */
  #define(name: string, type: Type): Shape {
    let reference = `#${name}`;
    for (let count = 2; reference in this.surface; count += 1) reference = `#${name}${count}`;
    this.#shapes.set(type.id, reference);
    this.surface[reference] = 'unknown';
    this.surface[reference] = this.#expand(type);
    return reference;
  }

  #expand(type: Type): Shape {
    if (type.isUnionType()) return union(type.getTypes().map((member) => this.#shape(member)));
    const branded = type.isIntersectionType() ? type.getTypes().map(primitiveOf).find(Boolean) : undefined;
    if (branded !== undefined) return branded;
    const items = () =>
      type.isTypeReference() ? this.#checker.getTypeArguments(type).map((each) => this.#shape(each)) : [];
    if (this.#checker.isTupleType(type)) return { is: 'Array', of: [union(items())] };
    const symbol = type.getSymbol();
    const isRecord = symbol?.name === '__type' && this.#checker.getIndexInfosOfType(type).length > 0;
    const isMapped = type.isObjectType() && (type.objectFlags & ObjectFlags.Mapped) !== 0;
    if (symbol === undefined || isOurs(symbol) || isMapped || isRecord) return this.#structure(type, symbol);
    const name = symbol.name.replace(/^Readonly/, '');
    const count = containers.get(name);
    return count === undefined ? name : { is: name, of: items().slice(0, count) };
  }

  #structure(type: Type, symbol: TypeSymbol | undefined): Shape {
    const checker = this.#checker;
    const isClass = symbol !== undefined && (symbol.flags & SymbolFlags.Class) !== 0;
    const properties = checker
      .getPropertiesOfType(type)
      .filter((each) => !/^(?:#|__[#@]|prototype$)/.test(each.name) && (!isClass || isOurs(each)));
    // A `Pick` of the hub is as opaque as the whole.
    if (properties.length > 0 && properties.every(isPartOfHub)) return 'Hub';
    const types = properties.length === 0 ? [] : checker.getTypeOfSymbol(properties);
    const isConstant = type.isObjectType() && (type.objectFlags & ObjectFlags.ObjectLiteral) !== 0;
    const fields = [
      ...properties.map(({ name, flags }, at) => {
        const shape = this.#shape(types[at]);
        if (flags & SymbolFlags.Optional) return [`${name}?`, withoutUndefined(shape)];
        // The strings in a constant table may change between releases, although `as const` gives them literal types.
        return [name, isConstant && types[at]?.isStringLiteralType() ? 'string' : shape];
      }),
      ...checker.getIndexInfosOfType(type).map(({ valueType }) => ['*', this.#shape(valueType)]),
    ];
    const calls = [SignatureKind.Call, SignatureKind.Construct]
      .flatMap((kind) => checker.getSignaturesOfType(type, kind))
      .map((signature) => this.#call(signature));
    return {
      ...(fields.length === 0 ? {} : { fields: Object.fromEntries(fields) }),
      ...(calls.length === 0 ? {} : { calls }),
      ...(isClass ? { isHandle: true } : {}),
    };
  }

  #call(signature: Signature): Call {
    const entry = (at: number, type: Type | undefined, isOptional: boolean) =>
      isOptional ? [`${at}?`, withoutUndefined(this.#shape(type))] : [at, this.#shape(type)];
    const takes = signature.getParameters().flatMap((parameter, at) => {
      const node = parameter.valueDeclaration?.resolve() as Readonly<Record<string, unknown>> | undefined;
      const isOptional = ['questionToken', 'initializer', 'dotDotDotToken'].some((part) => node?.[part] !== undefined);
      const type = this.#checker.getTypeOfSymbol(parameter);
      if (node?.['dotDotDotToken'] === undefined || !type?.isTypeReference() || !this.#checker.isTupleType(type)) {
        return [entry(at, type, isOptional)];
      }
      const { elementFlags = [] } = type.getTarget() as Partial<TupleType>;
      return this.#checker
        .getTypeArguments(type)
        .map((item, index) => entry(at + index, item, elementFlags[index] !== ElementFlags.Required));
    });
    return { takes: Object.fromEntries(takes), gives: this.#shape(this.#checker.getReturnTypeOfSignature(signature)) };
  }
}

/**
 * Generic types from outside this repository, each with the number of leading type arguments to compare. All other
 * external types are compared by name only.
 */
const containers = new Map(
  Object.entries({
    Array: 1,
    Set: 1,
    Map: 2,
    Promise: 1,
    Iterable: 1,
    AsyncIterable: 1,
    Generator: 2,
    AsyncGenerator: 2,
  }),
);

/**
 * Returns the shape of a primitive or literal type, or `undefined` for any other type. Number literals become `number`.
 */
function primitiveOf(type: Type): string | undefined {
  if (type.flags & TypeFlags.Boolean) return 'boolean';
  if (type.flags & TypeFlags.NumberLike) return 'number';
  if (type.flags & TypeFlags.BigIntLike) return 'bigint';
  if (type.flags & TypeFlags.ESSymbolLike) return 'symbol';
  if (type.isLiteralType()) return JSON.stringify(type.value ?? (type.isStringLiteralType() ? '' : false));
  if (type.flags & TypeFlags.StringLike) return 'string';
  return type.isIntrinsicType() ? type.intrinsicName : undefined;
}

function isPartOfHub({ declarations }: TypeSymbol): boolean {
  return declarations.some(({ path }) => path.endsWith('/hub/src/hub.ts'));
}

/** Returns whether the symbol is declared in this repository's sources, and not only in declaration (`.d.ts`) files. */
function isOurs({ declarations }: TypeSymbol): boolean {
  return declarations.some(({ path }) => !/\.d\.[cm]?ts$/.test(path));
}

function withoutUndefined(shape: Shape): Shape {
  return typeof shape !== 'string' && 'or' in shape ? union(shape.or.filter((each) => each !== 'undefined')) : shape;
}
