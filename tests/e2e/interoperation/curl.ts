/** Runs curl and parses its output. */
import { findTool, runTool } from '../harness/tool.ts';

export interface Curled {
  /** curl's exit code, which is 0 for any HTTP response. */
  readonly exit: number | null;
  /** Status of the final response, or 0 if there was none. */
  readonly status: number;
  /** Headers of the final response, with lowercase names. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  /** All of standard output. */
  readonly text: string;
  readonly json: <T = Record<string, unknown>>() => T;
}

const program = findTool('curl');
export const hasCurl: boolean = program !== undefined;

/** See EXIT CODES in `man curl`. */
export const exits = { connectFailed: 35, emptyAnswer: 52, notVerified: 60, pinMismatch: 90 } as const;

export async function curl(
  args: readonly string[],
  options: { readonly input?: string | Uint8Array } = {},
): Promise<Curled> {
  const ran = await runTool(program ?? 'curl', ['-q', '-sS', '-i', '--max-time', '20', ...args], options);
  const text = ran.stdout.toString('utf8');
  const { head, body } = split(text);
  return {
    exit: ran.code,
    status: Number(/^HTTP\/\S+ (\d{3})/.exec(head)?.[1] ?? 0),
    headers: readHeaders(head),
    body,
    text,
    json: <T>() => JSON.parse(body) as T,
  };
}

/** `-i` writes interim answers too. */
function split(text: string): { readonly head: string; readonly body: string } {
  let rest = text;
  for (;;) {
    const end = rest.indexOf('\r\n\r\n');
    if (end < 0) return { head: rest, body: '' };
    const head = rest.slice(0, end);
    const body = rest.slice(end + 4);
    if (!/^HTTP\/\S+ 1\d\d/.test(head)) return { head, body };
    rest = body;
  }
}

function readHeaders(head: string): Readonly<Record<string, string>> {
  const lines = head.split('\r\n').slice(1);
  return Object.fromEntries(
    lines.map((line) => [line.slice(0, line.indexOf(':')).toLowerCase(), line.slice(line.indexOf(':') + 1).trim()]),
  );
}
