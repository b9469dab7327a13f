/** Reads the defaults of flags, settings and requests: those that the help states, and those that the code applies. */
import { CONSTANT, type Fallback, readFallbacks } from './read-fallbacks.ts';
import type { Schema } from './read-schema.ts';
import { type Command, loadModule, loadTables } from './read-surface.ts';
import { oneOf, type Shape, type Surface } from './shape.ts';

interface Input {
  /** In the code. */
  readonly name: string;
  readonly entry: string;
  readonly help: string;
}

export async function readDefaults(root: string): Promise<Surface> {
  const { protocol, program } = await loadTables(root);
  const { limits } = await loadModule<typeof import('@rollcall/core/limits')>(root, 'core/src/limits.ts');
  const inputs = [
    // The flags of the daemons repeat their settings.
    ...flagsOf(program, 'rollcall').filter(({ entry }) => !/ (?:hub|agent) start /.test(entry)),
    ...settingsOf(protocol.hubConfigTable, 'hub'),
    ...settingsOf(protocol.agentConfigTable, 'agent'),
  ];
  const fields = Object.values(protocol.routes)
    .filter(({ listener }) => listener === 'operator')
    .flatMap(({ body, query }) => [body, query].flatMap((part) => Object.keys((part as Schema).properties ?? {})));
  const names = new Set([...inputs.map(({ name }) => name), ...fields, CONSTANT]);
  const fallbacks = readFallbacks(root, { ...limits }).filter((found) => names.has(found.name) && isDefault(found));
  return Object.fromEntries([
    ...inputs.flatMap(({ entry, help }) =>
      statedIn(help).length === 0 ? [] : [[`stated default ${entry}`, oneOf(statedIn(help))]],
    ),
    ...[...Map.groupBy(fallbacks, ({ name }) => name)].map(([name, found]) => [`default ${name}`, byFile(found)]),
  ]);
}

/** Leaves out variables that only share the name of an input, texts for people, and switches that are absent. */
function isDefault({ name, file, value }: Fallback): boolean {
  if (/^(?:action|code|file|host|name|port|send|serial|status|version)$/.test(name)) return false;
  return !(name === 'reason' && String(value).includes(' ')) && (value !== false || file.startsWith('hub/'));
}

function flagsOf(command: Command, path: string): readonly Input[] {
  return [
    ...command.options.map((flag) => ({
      name: flag.attributeName(),
      entry: `${path} ${flag.long}`,
      help: flag.description,
    })),
    ...command.commands.flatMap((each) => flagsOf(each, `${path} ${each.name()}`)),
  ];
}

type Table = Readonly<Record<string, { readonly key: string; readonly about: string; readonly kind: object }>>;

function settingsOf(table: Table, path: string): readonly Input[] {
  return Object.entries(table).flatMap(([name, { key, about, kind }]) => [
    { name, entry: `${path} ${key}`, help: about },
    ...('items' in kind ? settingsOf(kind.items as Table, `${path} ${key}`) : []),
  ]);
}

/** Only a value counts, because a description may be reworded. */
function statedIn(help: string): readonly string[] {
  const found =
    /\(default: ([^\s)]+|[\d$/][^)]*)\)|(?:^|; )(\S+) by default|by default (\d[^.]*)|(\S+) \(the default\)/.exec(help);
  const values =
    found
      ?.slice(1)
      .find(Boolean)
      ?.split(/,? or /) ?? [];
  return values
    .map((value) => value.replace(/ (?:with|for) .*/, ''))
    .filter((value) => !/^(?:any|loopback|outbound-only)$/.test(value));
}

/** Inputs of different commands share names, so each file must keep its values. Code that has moved is found under `*`. */
function byFile(found: readonly Fallback[]): Shape {
  const groups = [...Map.groupBy(found, ({ file }) => file), ['*', found] as const];
  return {
    fields: Object.fromEntries(
      groups.map(([file, some]) => [file, oneOf(some.flatMap(({ value }) => value).map(String))]),
    ),
  };
}
