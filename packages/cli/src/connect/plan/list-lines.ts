/** Gives a unit's environment file the variable in which its program takes the second version of a key. */

import { basename, join } from 'node:path';
import { environmentFilesOf, parseProperties, workingDirectoryOf } from '@rollcall/core/internal/units';
import type { Context } from '../../verb.ts';
import { readIfFile, readUnit, realPathOf, type Unit } from '../find/read-unit.ts';
import type { UnitSurvey } from './plan-places.ts';

export interface ListLine {
  readonly path: string;
  readonly secret: string;
  readonly variable: string;
  /** The file as it was planned, and what goes after that. Both have the key. */
  readonly before: Buffer;
  readonly text: string;
}

type Survey = Pick<UnitSurvey, 'unit' | 'held' | 'files'>;

const DOTENV = /(?:^|\.)env(?:\.|$)/;
const ASSIGNMENT = /^\s*(?:export )?\w+=('[^']+'|"[^"]+"|[^\s'"\\]+)(?:\s+#.*|\s*)$/;

export async function planListLines(context: Context, survey: Survey): Promise<ListLine[]> {
  const { unit, held, files } = survey;
  const { configFiles } = context.io;
  if (held.every(({ assignment }) => assignment.list?.variable === undefined)) return [];
  // Many programs load such files by themselves.
  const folder = workingDirectoryOf(unit.properties) ?? '/';
  const names = await configFiles.list(folder).catch(() => []);
  const dotenvs = names.filter((name) => /^\.env(?:\.(?!example$|sample$|dist$)|$)/.test(name));
  const contents = new Map<string, Buffer>();
  for (const path of [...dotenvs.map((name) => join(folder, name)), ...files.map((file) => file.path)])
    contents.set(path, await readIfFile(context, path, unit.owner));
  const environmentFiles = await Promise.all(unit.environmentFiles.map((path) => realPathOf(context, path)));
  if (chooseListLines(survey, environmentFiles, contents).length === 0) return [];
  const sharers = await listSharers(context, [...unit.environmentFiles, ...environmentFiles]);
  const variables = new Map([unit, ...sharers].flatMap((one) => [...one.variables]));
  return chooseListLines({ ...survey, unit: { ...unit, variables } }, environmentFiles, contents);
}

/** The units that load one of these environment files. */
async function listSharers(context: Context, paths: readonly string[]): Promise<Unit[]> {
  const all = await context.io.machine.systemctl(['show', '--property=Id,EnvironmentFiles'], '*.service');
  const ids = all
    .split('\n\n')
    .map(parseProperties)
    .filter((properties) => environmentFilesOf(properties).some(({ pattern }) => paths.includes(pattern)))
    .flatMap(({ Id }) => Id ?? []);
  return Promise.all(ids.map((id) => readUnit(context, id)));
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
    for (const { path, copies } of files.filter(({ secrets }) => secrets.includes(secret))) {
      const earlier = lines.findLast((line) => line.path === path);
      const before = earlier ? Buffer.concat([earlier.before, Buffer.from(earlier.text)]) : contents.get(path);
      const isEnvFile = environmentFiles.includes(path) || DOTENV.test(basename(path));
      if (before === undefined || !isEnvFile || /\\\s*$/.test(String(before))) continue;
      const place = copies.findLast((copy) => copy.secret === secret && copy.verdict === 'place');
      // A program that splits an empty text gets an empty key, so the list repeats the key as it is written.
      const value =
        format === 'json' ? "'[]'" : ASSIGNMENT.exec(String(before).split('\n')[(place?.line ?? 0) - 1] ?? '')?.[1];
      if (value !== undefined)
        lines.push({ path, secret, variable, before, text: formatLine(String(before), `${variable}=${value}`) });
    }
  }
  return lines;
}

/** In the style of the file. */
function formatLine(file: string, assignment: string): string {
  const end = file.includes('\r\n') ? '\r\n' : '\n';
  return `${file.endsWith('\n') ? '' : end}${/^export \w+=/m.test(file) ? 'export ' : ''}${assignment}${end}`;
}
