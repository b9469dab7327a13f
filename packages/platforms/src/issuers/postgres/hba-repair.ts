/** Adds lines to the pg_hba.conf of a server on this host. */
import { type Repair, SetupRefusal, type SetupRequest } from '../../issuer-setup.ts';
import type { HbaLine } from './hba-lines.ts';
import type { Query } from './sql.ts';

interface Ports extends Required<Pick<SetupRequest, 'replaceFile'>> {
  /** As a superuser. */
  readonly asAdmin: <T>(act: (query: Query) => Promise<T>) => Promise<T>;
}

/** The content shows that the path means the same file here, and not one in a container or behind a tunnel. */
const STATE = `
  select pg_read_file(current_setting('hba_file')) as text,
    (select count(*) from pg_hba_file_rules where error is not null)::int as errors`;

/** `undefined` if the numbers of the lines may belong to included files, or if the file would not load. */
export async function planHbaRepair(
  { asAdmin, replaceFile }: Ports,
  path: string,
  lines: readonly HbaLine[],
): Promise<Repair | undefined> {
  const read = async (): Promise<{ text: string; errors: number } | undefined> =>
    (await asAdmin((query) => query<{ text: string; errors: number }>(STATE)).catch(() => []))[0];
  const before = await read();
  if (before === undefined || before.errors > 0 || /^\s*include/m.test(before.text)) return undefined;
  const text = insertLines(before.text, lines);
  return {
    reason: `${path} must allow connections from the issuer and from the application's other logins. These lines allow them:`,
    lines: lines.map((line) => line.text),
    question: 'Add these lines and reload the server?',
    async run() {
      if (!(await replaceFile(path, before.text, text)))
        throw new SetupRefusal(`${path} does not match the file that the server reads`);
      const after = await read();
      if (after?.text !== text || after.errors > 0) {
        await replaceFile(path, text, before.text);
        throw new SetupRefusal(`the server would not load ${path} with those lines, so the original file was restored`);
      }
      await asAdmin((query) => query('select pg_reload_conf(), pg_sleep(0.5)'));
    },
  };
}

function insertLines(file: string, lines: readonly HbaLine[]): string {
  const end = file.includes('\r\n') ? '\r\n' : '\n';
  const addedAt = (number: number): string[] =>
    lines.flatMap(({ above = 1, text }) => (above === number ? text + end : []));
  return file
    .split(/(?<=\n)/)
    .flatMap((line, at) => [...addedAt(at + 1), line])
    .join('');
}
