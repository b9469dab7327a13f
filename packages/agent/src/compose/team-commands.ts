/** Recognizes the team's own commands of Compose. Compose has no lock, and two commands that meet can remove each other's containers. */
import { posix } from 'node:path';
import type { ComposeFiles, ComposeService } from '@rollcall/core/internal/units';

/** A running process of Compose. */
export interface ComposeProcess {
  readonly args: readonly string[];
  readonly directory: string;
  readonly ageMs: number;
}

export type Subject = ComposeService & Pick<ComposeFiles, 'directory' | 'composeFiles'>;

/**
 * `stops` and `starts` are about this service, and `changes` about any container of the project.
 * `attaches` is an `up` without `-d`, which ends when its containers do.
 */
export type Intent = 'stops' | 'starts' | 'changes' | 'attaches';

const INTENTS: ReadonlyMap<string, Intent> = new Map([
  ['down', 'stops'],
  ['stop', 'stops'],
  ['up', 'starts'],
  ['start', 'starts'],
  ['restart', 'starts'],
  ['create', 'changes'],
  ['rm', 'changes'],
  ['scale', 'changes'],
]);
const WITH_VALUE =
  /^(?:-[fpt]|--(?:file|project-\w+|env-file|profile|ansi|progress|parallel|(?:wait-)?timeout|rmi|pull|scale))$/;
const DETACHES = /^(?:-[a-zA-Z]*d[a-zA-Z]*|--detach|--wait|--no-start)$/;
/** A command may hang. */
const COUNTS_MS = 600_000;

/** `undefined` if the process leaves the project's containers alone. */
export function intentOf(process: ComposeProcess, subject: Subject): Intent | undefined {
  const args = process.args.flatMap((word) => (/^--[\w-]+=/.test(word) ? word.split(/=(.*)/s, 2) : word));
  const words = args.filter((word, at) => !word.startsWith('-') && !WITH_VALUE.test(args[at - 1] ?? ''));
  const [verb = '', ...services] = words
    .slice(words.findIndex((word) => /(?:^|\/)docker-compose$/.test(word)) + 1)
    .filter((word) => word !== 'compose');
  const intent = INTENTS.get(verb);
  if (intent === undefined || args.includes('--dry-run')) return undefined;
  if (!isOfProject(args.slice(0, args.indexOf(verb)), process.directory, subject)) return undefined;
  if (verb === 'up' && !args.some((word) => DETACHES.test(word))) return 'attaches';
  if (process.ageMs >= COUNTS_MS) return undefined;
  return services.length === 0 || services.includes(subject.service) ? intent : 'changes';
}

/** What the team wants after a further command. One for another service does not take a stop back. */
export function followIntent(last: Intent | undefined, next: Intent | undefined): Intent | undefined {
  return next === undefined || (last === 'stops' && next === 'changes') ? last : next;
}

function isOfProject(options: readonly string[], directory: string, subject: Subject): boolean {
  const given = (...names: string[]): string | undefined =>
    options.find((_, at) => names.includes(options[at - 1] ?? ''));
  const name = given('-p', '--project-name');
  const file = given('-f', '--file');
  if (name !== undefined) return name === subject.project;
  if (file !== undefined) return subject.composeFiles.includes(posix.resolve(directory, file));
  return posix.resolve(directory, given('--project-directory') ?? '') === subject.directory;
}
