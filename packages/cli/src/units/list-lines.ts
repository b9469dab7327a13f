/** Gives a unit's environment file the variable in which its program takes the second version of a key. */
import { basename } from 'node:path';
import type { Context } from '../verb.ts';
import type { UnitSurvey } from './plan-files.ts';
import { readIfFile } from './read-unit.ts';

export interface ListLine {
  readonly path: string;
  readonly secret: string;
  readonly variable: string;
  /** The file as it was planned, and what goes after that. */
  readonly before: Buffer;
  readonly text: string;
}

type Survey = Pick<UnitSurvey, 'unit' | 'held' | 'files'>;

const DOTENV = /(?:^|\.)env(?:\.|$)/;

export async function planListLines(context: Context, survey: Survey): Promise<ListLine[]> {
  const { unit, files } = survey;
  const realPath = (path: string): Promise<string> => context.io.configFiles.realPath(path).catch(() => path);
  // Many programs load this file by themselves.
  const dotenv = `${unit.properties['WorkingDirectory']?.replace(/^[!-]/, '') ?? ''}/.env`;
  const contents = new Map<string, Buffer>();
  for (const path of [dotenv, ...files.map((file) => file.path)]) contents.set(path, await readIfFile(context, path));
  return chooseListLines(survey, await Promise.all(unit.environmentFiles.map(realPath)), contents);
}

/** A variable that the unit or one of `contents` already sets gets no line, because that could hide its keys. */
export function chooseListLines(
  { unit, held, files }: Survey,
  environmentFiles: readonly string[],
  contents: ReadonlyMap<string, Buffer>,
): ListLine[] {
  const lines: ListLine[] = [];
  for (const { secret, assignment } of held) {
    const { variable, format } = assignment.list ?? {};
    if (variable === undefined || unit.variables.has(variable)) continue;
    const setting = new RegExp(`^[^#\\n]*\\b${variable}\\b`, 'm');
    if ([...contents.values()].some((content) => setting.test(String(content)))) continue;
    for (const { path } of files.filter(({ secrets }) => secrets.includes(secret))) {
      const earlier = lines.findLast((line) => line.path === path);
      const before = earlier ? Buffer.concat([earlier.before, Buffer.from(earlier.text)]) : contents.get(path);
      const isEnvFile = environmentFiles.includes(path) || DOTENV.test(basename(path));
      if (before === undefined || !isEnvFile || /\\\s*$/.test(String(before))) continue;
      const text = formatLine(String(before), `${variable}=${format === 'json' ? "'[]'" : ''}`);
      lines.push({ path, secret, variable, before, text });
    }
  }
  return lines;
}

/** In the style of the file. */
function formatLine(file: string, assignment: string): string {
  const end = file.includes('\r\n') ? '\r\n' : '\n';
  return `${file.endsWith('\n') ? '' : end}${/^export \w+=/m.test(file) ? 'export ' : ''}${assignment}${end}`;
}

/** After a failure of `connect`, the files are as before. */
export async function withListLines<Result>(
  { io: { configFiles } }: Context,
  lines: readonly ListLine[],
  connect: () => Promise<Result>,
): Promise<Result> {
  const undos: (() => Promise<void>)[] = [];
  try {
    for (const { path, before, text } of lines) undos.unshift(await configFiles.append(path, before, text));
    return await connect();
  } catch (error) {
    for (const undo of undos) await undo().catch(() => undefined);
    throw error;
  }
}
