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

/** `stops`: it takes this service down. `changes`: it may create, start or remove containers of the project. */
export type Intent = 'stops' | 'changes';

const STOPPING = ['down', 'stop'];
const CHANGING = ['up', 'create', 'start', 'restart', 'rm', 'scale'];
/** The options before the verb, and those of the stopping verbs, that have a value. */
const WITH_VALUE = /^(?:-[fpt]|--(?:file|project-\w+|env-file|profile|ansi|progress|parallel|timeout|rmi))$/;
const DETACHES = /^(?:-[a-zA-Z]*d[a-zA-Z]*|--detach|--wait|--no-start)$/;
/** A command may hang, and `up` without `-d` goes on to show logs. */
const COUNTS_MS = { attached: 60_000, otherwise: 600_000 } as const;

/** `undefined` if the process leaves the project's containers alone. */
export function intentOf(process: ComposeProcess, subject: Subject): Intent | undefined {
  const args = process.args.flatMap((word) => (/^--[\w-]+=/.test(word) ? word.split(/=(.*)/s, 2) : word));
  const words = args.filter((word, at) => !word.startsWith('-') && !WITH_VALUE.test(args[at - 1] ?? ''));
  const [verb = '', ...services] = words
    .slice(words.findIndex((word) => /(?:^|\/)docker-compose$/.test(word)) + 1)
    .filter((word) => word !== 'compose');
  const isAttached = verb === 'up' && !args.some((word) => DETACHES.test(word));
  if (![...STOPPING, ...CHANGING].includes(verb) || args.includes('--dry-run')) return undefined;
  if (process.ageMs >= COUNTS_MS[isAttached ? 'attached' : 'otherwise']) return undefined;
  if (!isOfProject(args.slice(0, args.indexOf(verb)), process.directory, subject)) return undefined;
  return STOPPING.includes(verb) && (services.length === 0 || services.includes(subject.service)) ? 'stops' : 'changes';
}

function isOfProject(options: readonly string[], directory: string, subject: Subject): boolean {
  const given = (...names: string[]): string | undefined =>
    options.find((_, at) => names.includes(options[at - 1] ?? ''));
  const [name, file] = [given('-p', '--project-name'), given('-f', '--file')];
  if (name !== undefined) return name === subject.project;
  if (file !== undefined) return subject.composeFiles.includes(posix.resolve(directory, file));
  return posix.resolve(directory, given('--project-directory') ?? '') === subject.directory;
}
