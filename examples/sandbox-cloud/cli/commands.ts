/**
 * The subcommands and flags of `sandbox`, the command-line client of the sandbox cloud example. `cli/main.ts` parses
 * the command line and runs one entry of `verbs`. The subcommands call the API of the control plane, which is the
 * example's own server that places sandboxes on hosts.
 */
import { createWriteStream, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type { Snapshot } from '../control-plane/api.ts';
import { parseId } from '../shared/host-api.ts';
import { ApiError, invalid, responseTo } from '../shared/http.ts';
import type { Api } from './api.ts';
import { attach } from './attach.ts';

export const FLAGS = {
  interactive: { type: 'boolean', short: 'i', help: 'send standard input' },
  tty: { type: 'boolean', short: 't', help: 'run in a terminal' },
  detach: { type: 'boolean', short: 'd', help: 'keep the sandbox running, and print its id' },
  memory: { type: 'string', short: 'm', help: 'memory in MiB (default: 256)' },
  snapshot: { type: 'string', short: 's', help: 'start with the files of this snapshot' },
  follow: { type: 'boolean', short: 'f', help: 'wait for more output' },
  direct: { type: 'boolean', short: 'D', help: 'sign in at the host, and read from there' },
} as const;

export type Flags = {
  readonly [Name in keyof typeof FLAGS]?: (typeof FLAGS)[Name]['type'] extends 'string' ? string : boolean;
};

/** One subcommand of `sandbox`. */
export interface Verb {
  /** The arguments as the help shows them. `cli/main.ts` also derives the valid number of arguments from this text. */
  readonly usage: string;
  readonly help: string;
  readonly flags?: readonly (keyof Flags)[];
  run(api: Api, args: readonly string[], flags: Flags): Promise<unknown>;
}

export const verbs: Readonly<Record<string, Verb>> = {
  run: {
    usage: '[COMMAND...]',
    help: 'Run a command or a shell in a temporary sandbox',
    flags: ['interactive', 'tty', 'detach', 'memory', 'snapshot'],
    run,
  },
  exec: {
    usage: 'ID [COMMAND...]',
    help: 'Run a command or a shell in a sandbox',
    flags: ['interactive', 'tty'],
    run: exec,
  },
  ps: { usage: '', help: 'List sandboxes with their last known state', run: listSandboxes },
  logs: { usage: 'ID', help: 'Print the output of `run -d`', flags: ['follow', 'direct'], run: logs },
  cp: { usage: 'FROM TO', help: 'Copy a file. One side is ID:PATH, the other a path or -', run: copy },
  pause: { usage: 'ID...', help: 'Stop all processes', run: sandboxAction('POST', '/pause') },
  resume: { usage: 'ID...', help: 'Continue all processes', run: sandboxAction('POST', '/resume') },
  fork: { usage: 'ID', help: 'Start a sandbox with a copy of the files', run: sandboxAction('POST', '/fork') },
  rm: { usage: 'ID...', help: 'Delete sandboxes, also running ones', run: sandboxAction('DELETE', '') },
  snapshot: { usage: 'ID', help: 'Save the files for `run --snapshot`', run: sandboxAction('POST', '/snapshot') },
  snapshots: { usage: '', help: 'List snapshots', run: listSnapshots },
  'rm-snapshot': {
    usage: 'SNAPSHOT',
    help: 'Delete a snapshot',
    run: (api, [id]) => api.call('DELETE', `/snapshots/${parseId('SNAPSHOT', id)}`),
  },
  hosts: { usage: '', help: 'List hosts and their free capacity', run: listHosts },
  drain: { usage: 'HOST', help: 'Place no new sandboxes on a host', run: setDraining(true) },
  undrain: { usage: 'HOST', help: 'Place sandboxes on the host again', run: setDraining(false) },
};

/**
 * Creates a sandbox, runs the command in it, and deletes the sandbox afterwards. With `--detach`, the command becomes
 * the sandbox's main process instead, and the sandbox keeps running.
 */
async function run(api: Api, command: readonly string[], flags: Flags): Promise<void> {
  const { detach, memory, snapshot } = flags;
  if (detach && (flags.interactive || flags.tty)) throw invalid('Use -d without -i and -t, then `sandbox exec -it`.');
  const spec = { command: detach ? command : [], memoryMb: memory && Number(memory), snapshot };
  const { id } = await api.call('POST', '/sandboxes', spec);
  if (detach) return console.log(id);
  try {
    process.exitCode = await attach(api, id, command, flags);
  } finally {
    await api
      .call('DELETE', `/sandboxes/${id}`)
      .catch(() => console.error(`The sandbox remains. Run \`sandbox rm ${id}\`.`));
  }
}

async function exec(api: Api, [id, ...command]: readonly string[], flags: Flags): Promise<void> {
  process.exitCode = await attach(api, await resolveSandboxId(api, id), command, flags);
}

/**
 * Prints the output of a sandbox's main process. With `--direct`, it reads from the host itself, with a sign-on token:
 * a JWT from Rollcall that lets one user sign in at one host.
 */
async function logs(api: Api, [id]: readonly string[], { follow = false, direct }: Flags): Promise<void> {
  if (direct && follow) throw invalid('Use --direct without --follow.');
  if (direct)
    return pipeline(await api.readLogAtHost(await api.signOn(await resolveSandboxId(api, id))), process.stdout);
  await pipeline(await api.read(`/sandboxes/${await resolveSandboxId(api, id)}/logs?follow=${follow}`), process.stdout);
}

/** Copies one file to or from a sandbox. A local path of `-` means standard input or standard output. */
async function copy(api: Api, [from = '', to = '']: readonly string[]): Promise<void> {
  const [source, target] = [from, to].map((side) => /^([\w-]+):(.*)$/.exec(side));
  if (!source === !target)
    throw invalid('Exactly one side must be ID:PATH. Write a local name with a colon as ./NAME.');
  const [, id, path = ''] = source ?? target ?? [];
  // If the target in the sandbox is empty or ends in `/` or a `.` component, it is a directory: keep the file's name.
  const file = target && /(^|\/)\.?$/.test(path) ? join(path, basename(from)) : path;
  const url = `/sandboxes/${await resolveSandboxId(api, id)}/files?path=${encodeURIComponent(file)}`;
  if (source) {
    const local = statSync(to, { throwIfNoEntry: false })?.isDirectory() ? join(to, basename(path)) : to;
    return pipeline(await api.read(url), to === '-' ? process.stdout : createWriteStream(local));
  }
  const content = from === '-' ? process.stdin : (await open(from)).createReadStream();
  const request = api.open('PUT', url);
  content.pipe(request);
  content.once('error', (error: Error) => request.destroy(error));
  (await responseTo(request).finally(() => content.destroy())).resume();
}

/**
 * Returns a subcommand that sends `method` to `/sandboxes/ID` plus `suffix` for each given sandbox. It prints the id
 * from each response, such as that of a new fork or snapshot, or else the sandbox's own id.
 */
function sandboxAction(method: string, suffix: string): Verb['run'] {
  return async (api, prefixes) => {
    for (const prefix of prefixes) {
      const id = await resolveSandboxId(api, prefix);
      console.log((await api.call<{ id?: string }>(method, `/sandboxes/${id}${suffix}`)).id ?? id);
    }
  };
}

function setDraining(draining: boolean): Verb['run'] {
  return (api, [host]) => api.call('PUT', '/draining', { host, draining });
}

/**
 * Returns the full id of the sandbox whose id starts with `text`, with or without `sb-`. Throws if no sandbox or more
 * than one matches. A complete id is returned without checking that the sandbox exists.
 */
async function resolveSandboxId(api: Api, text = ''): Promise<string> {
  const prefix = `sb-${parseId('ID', text.replace(/^sb-/, ''))}`;
  if (/^sb-\w{16}$/.test(prefix)) return prefix;
  const [found, other] = (await api.sandboxes()).filter(({ id }) => id.startsWith(prefix));
  if (found === undefined) throw new ApiError(404, 'not_found', `No id starts with ${prefix}. See \`sandbox ps\`.`);
  if (other !== undefined) throw invalid(`Several ids start with ${prefix}. Give more characters.`);
  return found.id;
}

async function listSandboxes(api: Api): Promise<void> {
  const shorten = (words: readonly string[]) =>
    words
      .join(' ')
      .replace(/\p{Cc}/gu, ' ')
      .replace(/(?<=^.{35}).{2,}/u, '…');
  const rows = (await api.sandboxes()).map(({ id, hostId, state, spec }) => [id, hostId, state, shorten(spec.command)]);
  console.log(table([['ID', 'HOST', 'STATE', 'COMMAND'], ...rows]));
}

async function listSnapshots(api: Api): Promise<void> {
  const { snapshots } = await api.call<{ snapshots: Snapshot[] }>('GET', '/snapshots');
  console.log(table([['SNAPSHOT', 'HOST'], ...snapshots.map(({ id, hostId }) => [id, hostId])]));
}

async function listHosts(api: Api): Promise<void> {
  const rows = (await api.hosts()).map(({ id, status, free }) => [
    id,
    status,
    `${free.slots}`,
    `${free.memory_mb} MiB`,
  ]);
  console.log(table([['HOST', 'STATUS', 'FREE SLOTS', 'FREE MEMORY'], ...rows]));
}

/** Formats rows as lines of text with left-aligned columns. */
export function table(rows: readonly (readonly string[])[]): string {
  const widths = rows[0]?.map((_, at) => rows.reduce((most, row) => Math.max(most, row[at]?.length ?? 0), 0));
  const format = (row: readonly string[]) => row.map((cell, at) => cell.padEnd(widths?.[at] ?? 0)).join('  ');
  return rows.map((row) => format(row).trimEnd()).join('\n');
}
