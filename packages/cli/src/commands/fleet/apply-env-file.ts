/** `rollcall apply --env-file`: the first values of the secrets that name their `variables`. */
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { type FileProblem, type FleetFile, findNamed } from '@rollcall/core/internal/fleet-file';
import type { FirstValue, ReadFleetFile } from '@rollcall/protocol/internal/fleet-file';
import { type Readings, readConfigFile, readFileVariables, valuesOf } from '../../credentials/file-variables.ts';
import { readFirstText } from '../../proposal/first-value.ts';
import { usageError } from '../../usage-error.ts';
import type { Context } from '../../verb.ts';

export function listWithVariables({ secrets = {} }: FleetFile): string[] {
  return Object.keys(secrets).filter((name) => secrets[name]?.variables?.length);
}

/** The hub has no use for these keys, and an older one would refuse them. */
export function withoutVariables(file: FleetFile): FleetFile {
  if (file.secrets === undefined) return file;
  const entries = Object.entries(file.secrets).map(
    ([name, { variables: _variables, database: _database, ...secret }]) => [name, secret] as const,
  );
  return { ...file, secrets: Object.fromEntries(entries) };
}

export async function readEnvValues(
  context: Context,
  read: ReadFleetFile,
  secrets: readonly string[],
  envFile: string | undefined,
): Promise<FirstValue[]> {
  if (secrets.length === 0) return [];
  if (envFile === undefined)
    throw usageError(
      `these new secrets need a value: ${secrets.join(', ')}`,
      'Pass --env-file with a file that sets their variables.',
    );
  const { named } = await readFileVariables(envFile, await readConfigFile(context, envFile));
  return pickFirstValues(context, read, secrets, { envFile, readings: named });
}

export function pickFirstValues(
  context: Pick<Context, 'progress'>,
  { file, locate }: Pick<ReadFleetFile, 'file' | 'locate'>,
  secrets: readonly string[],
  { envFile, readings }: { readonly envFile: string; readonly readings: Readings },
): FirstValue[] {
  const all = valuesOf(readings);
  const problems: FileProblem[] = [];
  const values = secrets.flatMap((secret) => {
    const declared = findNamed(file.secrets, secret) ?? {};
    const reading = readings.get(declared.variables?.[0] ?? '');
    if (reading?.value && reading.note) context.progress(`note: ${secret}: ${reading.note}`);
    try {
      const { text, ...named } = readFirstText(all, declared);
      return { secret, value: encodeBase64url(utf8(text)), ...named };
    } catch (error) {
      if (!isRollcallError(error)) throw error;
      const { cause, reason, question } = error.details;
      const fix = question === 'database' ? '; set `database` to postgres, mysql, redis or other' : '';
      problems.push({
        path: ['secrets', secret, 'variables'],
        text: `in ${envFile}, ${String(cause ?? reason)}${fix}`,
      });
      return [];
    }
  });
  if (problems.length > 0) throw new RollcallError('fleet_file_invalid', { problems: locate(problems) });
  return values;
}
