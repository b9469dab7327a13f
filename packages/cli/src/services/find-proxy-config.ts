/** Finds and reads the configuration files of the proxy that the agent reloads. It runs no program. */
import { basename, dirname, isAbsolute, join, matchesGlob, resolve } from 'node:path';
import { RollcallError } from '@rollcall/core/errors';
import { decodeText } from '@rollcall/core/text';
import type { TokenFileReload } from '@rollcall/protocol';
import type { ReadFiles } from '@rollcall/protocol/internal/proxies';
import type { Io } from '../ports.ts';
import { type ProxyName, proxies } from './proxies.ts';

type Files = Pick<Io, 'files' | 'configFiles'>;

const FILE_BYTES = 16 * 1024 * 1024;
const WILDCARD = /[*?[]/;

/** Empty if nothing tells where the files are. */
export async function findProxyConfig(
  io: Files,
  proxy: ProxyName,
  reload: TokenFileReload | undefined,
): Promise<string[]> {
  const { packaged } = proxies[proxy];
  if (reload?.by === 'unit') return reload.unit.replace(/\.service$/, '') === proxy ? [packaged.config] : [];
  if (reload?.by === 'command') return ofCommand(proxy, reload.command, '').filter((path) => isAbsolute(path));
  if (reload?.by === 'signal') return ofProcess(io, proxy, (await textOf(io, reload.pidFile)).trim());
  if (reload === undefined) return [];
  for (const pid of await io.configFiles.list('/proc')) {
    const paths = await ofProcess(io, proxy, pid);
    const files = await Promise.all(paths.map(readerOf(io))).catch(() => []);
    if (files.flat().some(({ text }) => text.includes(reload.socket))) return paths;
  }
  return (await textOf(io, packaged.config)).includes(reload.socket) ? [packaged.config] : [];
}

async function ofProcess(io: Files, proxy: ProxyName, pid: string): Promise<string[]> {
  if (!/^\d+$/.test(pid) || (await textOf(io, `/proc/${pid}/comm`)).trim() !== proxy) return [];
  // Another user could start a process with this name, and so choose the files that this command reads.
  const uid = Number(/^Uid:\s+(\d+)/m.exec(await textOf(io, `/proc/${pid}/status`))?.[1]);
  if (uid !== 0 && uid !== io.configFiles.uid) return [];
  const line = await textOf(io, `/proc/${pid}/cmdline`);
  // nginx replaces its arguments with a title that lists them.
  const words = /^nginx: master process ([^\0]*)/.exec(line)?.[1]?.split(' ') ?? line.split('\0');
  const directory = await io.configFiles.realPath(`/proc/${pid}/cwd`).catch(() => '/');
  return ofCommand(proxy, words, directory);
}

function ofCommand(proxy: ProxyName, [program = '', ...rest]: readonly string[], directory: string): string[] {
  const { configFlags, packaged } = proxies[proxy];
  if (basename(program) !== proxy) return [];
  const words = rest.flatMap((word) => /^(--\w+)=(.*)/.exec(word)?.slice(1) ?? word);
  const after = (flags: readonly string[]): string[] => words.filter((_, at) => flags.includes(words[at - 1] ?? ''));
  const [prefix = ''] = proxy === 'nginx' ? after(['-p']) : [];
  const within = (base: string, path: string): string => (isAbsolute(path) ? path : join(base, path));
  const paths = after(configFlags).map((path) => within(within(directory, prefix), path));
  return paths.length === 0 && proxy === 'nginx' ? [packaged.config] : paths;
}

async function textOf({ configFiles }: Files, path: string): Promise<string> {
  return (await configFiles.read(path).catch(() => undefined))?.text ?? '';
}

/** A directory stands for its `.cfg` files, as in HAProxy. */
export function readerOf(io: Files): ReadFiles {
  const expand = async (pattern: string): Promise<string[]> => {
    if (!WILDCARD.test(pattern)) return [pattern];
    const found: string[] = [];
    for (const parent of await expand(dirname(pattern))) {
      const names = (await io.configFiles.list(parent)).filter((name) => matchesGlob(name, basename(pattern)));
      found.push(...names.sort().map((name) => join(parent, name)));
    }
    return found;
  };
  return async (pattern) => {
    const isDirectory = (await io.configFiles.list(pattern)).length > 0;
    const files = [];
    for (const path of await expand(resolve(pattern, isDirectory ? '*.cfg' : ''))) {
      const bytes = await io.files.read(path, FILE_BYTES).catch((error: unknown) => {
        throw new RollcallError('proxy_config_unreadable', {
          problems: [`${path}: ${(error as NodeJS.ErrnoException).code ?? 'unreadable'}`],
        });
      });
      files.push({ path, text: decodeText(bytes) ?? new TextDecoder().decode(bytes) });
    }
    return files;
  };
}
