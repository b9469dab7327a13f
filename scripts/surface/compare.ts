/**
 * Finds backward-incompatible changes between a released version of Rollcall and the current one. The release tests use
 * it.
 *
 * A surface is everything that users can depend on: commands, settings, routes, metrics, errors and exports. Each entry
 * of a surface has a shape, which describes its type in the notation of `shape.ts`. In general, an input may accept
 * more than before but not less, and an output must still provide what it provided before.
 */
import type { Bounded, Call, Container, Fields, Shape, Structure, Surface } from './shape.ts';

/** Whether a value is an input to Rollcall or an output from it. The direction reverses for a function's parameters. */
type Direction = 'in' | 'out';

/**
 * Returns one line for each incompatible change, such as a removal or a narrower input, in the form `ENTRY PATH:
 * PROBLEM`. Returns an empty array if `today` is compatible with `released`. New entries and new optional inputs are
 * compatible. Throws if a shape refers to a `#NAME` that its surface does not define.
 */
export function findBreaks(released: Surface, today: Surface): readonly string[] {
  const comparison = new Comparison(released, today);
  return Object.entries(released).flatMap(([entry, shape]) => {
    if (entry.startsWith('#')) return [];
    const now = today[entry];
    const found = now === undefined ? [': removed'] : comparison.shapes(shape, now, 'out');
    return [...new Set(found)].map((problem) => `${entry}${problem.startsWith(':') ? '' : ' '}${problem}`);
  });
}

/** Compares the shapes of two surfaces. Each method returns the problems that it finds, as `PATH: PROBLEM`. */
class Comparison {
  readonly #released: Surface;
  readonly #today: Surface;
  /** The results of earlier comparisons, by both shapes and the direction. */
  readonly #known = new Map<string, readonly string[]>();

  constructor(released: Surface, today: Surface) {
    this.#released = released;
    this.#today = today;
  }

  /** Returns the problems that replacing `old` with `now` causes. An empty array means that they are compatible. */
  shapes(old: Shape, now: Shape, direction: Direction): readonly string[] {
    const key = JSON.stringify([old, now, direction]);
    if (!this.#known.has(key)) {
      // A recursive type finds this empty result when it reaches itself again, which stops the recursion.
      this.#known.set(key, []);
      this.#known.set(key, this.#unions(members(old, this.#released), members(now, this.#today), direction));
    }
    return this.#known.get(key) ?? [];
  }

  /** Compares two unions. Each old member is compared with the new member of the same kind that matches it best. */
  #unions(old: readonly Shape[], now: readonly Shape[], direction: Direction): readonly string[] {
    if (direction === 'in' ? now.includes('unknown') : old.includes('unknown') || old.includes('void')) return [];
    // `unseen` stands for a value that was null or missing in observed output, so its type is not known.
    if (old.includes('any') || old.includes('unseen') || now.includes('unseen')) return [];
    // A change to `any` is reported even for an input, because it would hide every later change.
    if (now.includes('any')) return old.includes('unknown') ? [] : [': now any'];
    const lost = old.flatMap((member) => {
      if (direction === 'out' && (member === 'null' || member === 'undefined')) return [];
      const sameKind = now.filter((other) => kindOf(other) === kindOf(member));
      return (
        bestMatch(sameKind.map((other) => this.#members(member, other, direction))) ?? [`: lost ${nameOf(member)}`]
      );
    });
    // An output may gain values of a kind that it already had, but not a new kind, such as null.
    const kinds = new Set(old.map(kindOf));
    const gained = direction === 'out' && lost.length === 0 ? now.filter((member) => !kinds.has(kindOf(member))) : [];
    return [...lost, ...gained.map((member) => `: may be ${kindOf(member)}`)];
  }

  /** Compares one member of each union. Both must be of the same kind, as `kindOf` defines it. */
  #members(old: Shape, now: Shape, direction: Direction): readonly string[] {
    if (isBounded(old) || isBounded(now)) {
      return [...tighterBounds(old, now), ...this.shapes(baseOf(old), baseOf(now), direction)];
    }
    if (typeof old === 'string') {
      const fits = old === now || now === kindOf(old) || (direction === 'out' && old === kindOf(now));
      return fits ? [] : [`: lost ${old}`];
    }
    if ('is' in old) {
      return old.of.flatMap((item, at) =>
        prefixPath('[]', this.shapes(item, (now as Container).of?.[at] ?? 'never', direction)),
      );
    }
    return this.#structures(old as Structure, now as Structure, direction);
  }

  #structures(old: Structure, now: Structure, direction: Direction): readonly string[] {
    if (direction === 'in' && old.isHandle && now.isHandle) return [];
    const calls = (old.calls ?? []).flatMap(
      (call) => bestMatch((now.calls ?? []).map((other) => this.#calls(call, other, direction))) ?? [': not callable'],
    );
    return [...calls, ...this.#fields(old.fields ?? {}, now.fields ?? {}, direction, (name) => `.${name}`)];
  }

  #calls(old: Call, now: Call, direction: Direction): readonly string[] {
    return [
      ...this.#fields(old.takes, now.takes, direction === 'in' ? 'out' : 'in', (name) => `(${name})`),
      ...prefixPath('()', this.shapes(old.gives, now.gives, direction)),
    ];
  }

  /** Compares the fields of objects or the parameters of calls. `step` formats a name for the problem's path. */
  #fields(old: Fields, now: Fields, direction: Direction, step: (name: string) => string): readonly string[] {
    const changed = Object.entries(old).flatMap(([key, shape]) => {
      const name = key.replace(/\?$/, '');
      const found = [name, `${name}?`, ...movedTo(name, now), '*'].find((each) => Object.hasOwn(now, each));
      if (found === undefined) return [`${step(name)}: removed`];
      if (direction === 'out' && key === name && found.endsWith('?')) return [`${step(name)}: may be missing`];
      return prefixPath(step(name), this.shapes(shape, now[found] as Shape, direction));
    });
    const required = Object.keys(now).filter(
      (key) => direction === 'in' && !/[?*]$/.test(key) && !Object.hasOwn(old, key),
    );
    return [...changed, ...required.map((name) => `${step(name)}: now required`)];
  }
}

/** Returns the alternatives of a shape as a flat list, with references resolved and nested unions expanded. */
function members(shape: Shape, surface: Surface): readonly Shape[] {
  if (shape === 'boolean') return ['true', 'false'];
  if (shape === 'never') return [];
  if (isBounded(shape)) return members(shape.base, surface).map((base) => ({ ...shape, base }));
  if (typeof shape !== 'string') return 'or' in shape ? shape.or.flatMap((each) => members(each, surface)) : [shape];
  if (!shape.startsWith('#')) return [shape];
  const target = surface[shape];
  if (target === undefined) throw new Error(`the surface does not define ${shape}`);
  return members(target, surface);
}

/** Returns the general type of a shape: `string` for the literal `"done"`, `Array` for any array, and so on. */
function kindOf(shape: Shape): string {
  if (isBounded(shape)) return kindOf(shape.base);
  if (typeof shape !== 'string') return 'is' in shape ? shape.is : 'object';
  return /^(?:["\d-]|true$|false$)/.test(shape) ? typeof JSON.parse(shape) : shape;
}

/** Returns a problem for each limit, such as `maxLength` or `pattern`, that is new or stricter than before. */
function tighterBounds(old: Shape, now: Shape): readonly string[] {
  return Object.entries(isBounded(now) ? now.bounds : {}).flatMap(([name, bound]) => {
    const before = isBounded(old) ? old.bounds[name] : undefined;
    if (typeof before === 'string' && seemsWider(before, String(bound))) return [];
    const isLooser =
      typeof before === 'number' && (name.startsWith('min') ? Number(bound) < before : Number(bound) > before);
    return bound === before || isLooser ? [] : [`: ${name} is ${bound}`];
  });
}

/**
 * Returns whether the regular expression `now` seems to accept everything that `old` accepts. This is a heuristic. It
 * tests samples built from the words and lengths in the old pattern, and from every printable ASCII character.
 */
function seemsWider(old: string, now: string): boolean {
  const characters = Array.from({ length: 95 }, (_, at) => String.fromCharCode(32 + at));
  const runs = (old.match(/\d+/g) ?? []).map((length) => 'a'.repeat(Number(length)));
  const accepted = ['', 'a', ...(old.match(/\w[\w:/-]*/g) ?? [])]
    .flatMap((word) => ['', ...characters, ...runs].map((end) => word + end))
    .filter((text) => new RegExp(old).test(text));
  return accepted.length > 0 && accepted.every((text) => new RegExp(now).test(text));
}

const isBounded = (shape: Shape): shape is Bounded => typeof shape !== 'string' && 'base' in shape;
const baseOf = (shape: Shape): Shape => (isBounded(shape) ? shape.base : shape);
const nameOf = (shape: Shape): string => (typeof shape === 'string' ? shape : kindOf(shape));
const prefixPath = (step: string, problems: readonly string[]): readonly string[] =>
  problems.map((each) => step + each);

/** Returns the shortest of several lists of problems, or `undefined` if there are no alternatives. */
function bestMatch(alternatives: readonly (readonly string[])[]): readonly string[] | undefined {
  return alternatives.toSorted((a, b) => a.length - b.length)[0];
}

/**
 * Returns the keys of `now` that may be the source file `path` after a move. Default values are recorded by source
 * file, and moving a file to another folder of its package must not count as removing them.
 */
function movedTo(path: string, now: Fields): string[] {
  const withoutFolders = (file: string): string => file.replace(/\/.*\//, '/');
  return path.endsWith('.ts') ? Object.keys(now).filter((file) => withoutFolders(file) === withoutFolders(path)) : [];
}
