/** Tells from their commands which units start a container, and which programs only run Compose. */
import { basename } from 'node:path';
import { formatSettings, type SeenContainer } from './containers.ts';
import type { RunningProcess } from './process-owners.ts';

export interface Starter {
  readonly name: string;
  /** The words of its `ExecStart`, and those of each script that this names. */
  readonly commands: readonly (readonly string[])[];
  readonly members: readonly RunningProcess[];
}

const COMPOSE_CLIENT = /^(?:docker|docker-compose|(?:ba|da|z)?sh|sudo|.*\.sh)$/;

/** Only `run` counts. After `start`, a container has the settings that it had before. */
export function findStarter(container: SeenContainer, units: readonly Starter[]): string | undefined {
  if (container.pid === undefined || container.project !== undefined) return undefined;
  const engine = container.place.startsWith('podman:') ? 'podman' : 'docker';
  const runsOf = (commands: Starter['commands']): string[][] => commands.flatMap((words) => afterRun(engine, words));
  const running = ({ members }: Starter): string[][] => runsOf(members.map(({ args }) => args));
  const all = (unit: Starter): string[][] => [
    ...runsOf(unit.commands.map((words) => words.map((word) => expand(word, unit.name)))),
    ...running(unit),
  ];
  const found = [
    units.filter((unit) => unit.name === container.unit && all(unit).length > 0),
    units.filter((unit) => running(unit).some((words) => namesIn(words).includes(container.name))),
    units.filter((unit) => all(unit).some((words) => namesIn(words).includes(container.name))),
    units.filter((unit) => running(unit).some((words) => namesIn(words).length === 0 && fits(words, container))),
  ].find((some) => some.length > 0);
  return found?.length === 1 ? found[0]?.name : undefined;
}

/** Such a program passes the files of a project to its containers, and keeps nothing of them. */
export function runsOnlyCompose({ commands, members }: Omit<Starter, 'name'>): boolean {
  const isCompose = (word: string, at: number, words: readonly string[]): boolean =>
    basename(word) === 'docker-compose' || (word === 'compose' && words.slice(0, at).some(isProgram('docker')));
  return (
    [...commands, ...members.map(({ args }) => args)].some((words) => words.some(isCompose)) &&
    members.every(({ name }) => COMPOSE_CLIENT.test(name))
  );
}

/** The words of a script, or of a line for `sh -c`. */
export function splitCommands(text: string): string[] {
  return text.replaceAll(/^[ \t]*#.*/gm, '').match(/[^\s"';\\]+/g) ?? [];
}

function isProgram(name: string): (word: string) => boolean {
  return (word) => basename(word.replace(/^[-+!:@]+/, '')) === name;
}

function afterRun(engine: string, words: readonly string[]): string[][] {
  const start = words.findIndex(isProgram(engine));
  const run = start < 0 ? -1 : words.indexOf('run', start);
  return run < 0 ? [] : [words.slice(run + 1)];
}

function namesIn(words: readonly string[]): string[] {
  return words.flatMap((word, at) => (word === '--name' ? words[at + 1] : /^--name=(.+)/.exec(word)?.[1]) ?? []);
}

function fits(words: readonly string[], container: SeenContainer): boolean {
  const command = words.slice(words.indexOf(container.image) + 1).join('\n');
  return words.includes(container.image) && ['', formatSettings(container, 'command')].includes(command);
}

function expand(word: string, unit: string): string {
  const stem = unit.replace(/\.service$/, '');
  const values: Readonly<Record<string, string | undefined>> = { '%n': unit, '%N': stem, '%p': stem.split('@')[0] };
  return word.replaceAll(/%[nNp]/g, (specifier) => values[specifier] ?? specifier);
}
