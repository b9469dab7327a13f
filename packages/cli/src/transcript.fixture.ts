/** Runs the CLI in this process, and captures its output and exit code. */

import { seededRandom } from '@rollcall/core/testing';
import { routes } from '@rollcall/protocol';
import { nodeFiles } from './adapters/node-io.ts';
import { sendToHub } from './adapters/send-to-hub.ts';
import { noConfigFiles } from './config-files.fixture.ts';
import { type Answers, type Asked, startFakeOperator } from './fake-operator.fixture.ts';
import type { Io } from './ports.ts';
import { runProgram } from './program.ts';

export const NOW_MS: number = Date.UTC(2026, 10, 29, 12);

/** The RFC 3339 timestamp `seconds` after the test clock's start. */
export function at(seconds: number): string {
  return new Date(NOW_MS + seconds * 1_000).toISOString();
}

export interface Given {
  readonly answers?: Answers;
  readonly env?: Readonly<Record<string, string>>;
  readonly stdin?: string;
  /** Makes all three streams terminals. The strings are the replies to prompts. */
  readonly terminal?: readonly string[];
  readonly columns?: number;
  readonly files?: Readonly<
    Record<string, { readonly text?: string; readonly mode?: number; readonly error?: string }>
  >;
  readonly parts?: Partial<Io['parts']>;
  readonly configFiles?: Partial<Io['configFiles']>;
  readonly send?: Io['send'];
  /** Makes timeouts fire immediately. */
  readonly late?: boolean;
}

export interface Transcript {
  readonly exit: number;
  readonly stdout: string;
  readonly stderr: string;
  readonly asked: readonly Asked[];
  /** The parsed output, with --json. */
  readonly json: unknown;
}

/** A status with only the time. Commands ask for it before they convert a duration. */
const onlyTime = { ...Object.fromEntries(routes.hubStatus.answer.required.map((field) => [field, null])), time: at(0) };

const defaults: Answers = { hubStatus: { raw: JSON.stringify(onlyTime) }, previewChange: { dependents: [] } };

/** Runs `rollcall` with these arguments, by default against a fake hub. Lists requests that have a default only if a test answers them. */
export async function transcript(words: readonly string[], given: Given = {}): Promise<Transcript> {
  const operator = await startFakeOperator({ ...defaults, ...given.answers });
  try {
    const written = { stdout: '', stderr: '' };
    const exit = await runProgram(words, createIo(given, operator.socketPath, written));
    return {
      exit,
      ...written,
      asked: operator.asked.filter(({ route }) => !(route in defaults) || given.answers?.[route] !== undefined),
      json: words.includes('--json') ? parseOneDocument(written.stdout) : undefined,
    };
  } finally {
    await operator.close();
  }
}

function createIo(given: Given, socketPath: string, written: { stdout: string; stderr: string }): Io {
  const isTerminal = given.terminal !== undefined;
  const typed = [...(given.terminal ?? [])];
  let passedMs = 0;
  const stream = (name: 'stdout' | 'stderr') => ({
    write: (text: string) => {
      written[name] += text;
    },
    isTerminal,
    columns: isTerminal ? (given.columns ?? 80) : undefined,
    rows: isTerminal ? 24 : undefined,
  });
  return {
    stdout: stream('stdout'),
    stderr: stream('stderr'),
    isOutputCombined: false,
    stdin: {
      isTerminal,
      read: (maxBytes) => bounded(given.stdin ?? '', maxBytes),
      ask: async (question) => {
        written.stderr += question;
        return typed.shift() ?? '';
      },
    },
    env: { ROLLCALL_HUB: `unix:${socketPath}`, ...given.env },
    user: 'ada',
    version: '0.1.0',
    clock: {
      now: () => NOW_MS + passedMs,
      monotonic: () => passedMs,
      sleep: async (ms) => {
        passedMs += ms;
      },
      after: (_ms, task) => {
        if (given.late === true) setImmediate(task);
        return () => undefined;
      },
    },
    random: seededRandom('transcript'),
    configFiles: { ...noConfigFiles, ...given.configFiles },
    files: {
      create: (path) => nodeFiles.create(path),
      read: async (path, maxBytes) => bounded(fileOf(given, path).text ?? '', maxBytes),
      stream: (path) => nodeFiles.stream(path),
      stat: async (path) => {
        const { mode = 0o600, text = '' } = fileOf(given, path);
        return { kind: 'file', mode, uid: 0, size: text.length };
      },
      search: async (directory, visit) => {
        const below = Object.entries(given.files ?? {}).filter(([path]) => path.startsWith(`${directory}/`));
        if (below.length === 0) return nodeFiles.search(directory, visit);
        for (const [path, { text = '' }] of below) visit(path, Buffer.from(`\n${text}\n`));
        return { files: below.length, skipped: [], gaps: [], repositories: [] };
      },
      searchHistory: (directory, visit) => nodeFiles.searchHistory(directory, visit),
    },
    machine: readOnlyMachine,
    send: given.send ?? sendToHub,
    parts: {
      '@rollcall/hub': () => missing('@rollcall/hub'),
      '@rollcall/agent': () => missing('@rollcall/agent'),
      ...given.parts,
    },
  };
}

const refuse = (): Promise<never> => Promise.reject(systemError('EROFS'));

const readOnlyMachine: Io['machine'] = {
  hasUnit: async () => false,
  systemctl: refuse,
  ownCommand: () => ['/usr/bin/rollcall'],
  listenersAt: refuse,
  socketsOf: refuse,
  ownAddresses: () => [],
  askPort: refuse,
  inspectPort: refuse,
  listOwnConnections: refuse,
  tryDiversion: refuse,
  addUser: refuse,
  removeUser: refuse,
  runAs: refuse,
  holdInterrupts: () => new DisposableStack(),
  watchOpeners: refuse,
  startInBackground: refuse,
  stopInBackground: refuse,
};

function fileOf(given: Given, path: string): { readonly text?: string; readonly mode?: number } {
  const file = given.files?.[path];
  if (file === undefined || file.error !== undefined) throw systemError(file?.error ?? 'ENOENT');
  return file;
}

async function bounded(text: string, maxBytes: number): Promise<Uint8Array> {
  if (text.length > maxBytes) throw systemError('EFBIG');
  return new TextEncoder().encode(text);
}

export function systemError(code: string): Error {
  return Object.assign(new Error(`${code}: system error`), { code });
}

async function missing(name: string): Promise<never> {
  throw Object.assign(new Error(`Cannot find package '${name}' imported from /x`), { code: 'ERR_MODULE_NOT_FOUND' });
}

/** With --json, standard output must be exactly one document. */
function parseOneDocument(stdout: string): unknown {
  if (!stdout.endsWith('\n')) throw new Error(`not one document: ${stdout}`);
  return JSON.parse(stdout);
}
