/** The agent's unit does not see the variables of the operator's shell, so a file has its proxy settings. */
import { parseEnv } from 'node:util';
import { limits } from '@rollcall/core/limits';
import type { Environment } from '@rollcall/protocol';
import { readPlainText } from '../input/input-file.ts';
import type { Io } from '../ports.ts';
import type { DaemonName } from './machine.ts';

const fileOf = (name: DaemonName): string => `/etc/rollcall/${name}.env`;
const HEADER = '# From `rollcall agent join`, which may replace this file unless you remove this line.\n';
const PROXY_VARIABLES = ['HTTPS_PROXY', 'https_proxy', 'NO_PROXY', 'no_proxy'];

/** Replaces only a file of its own, so that a second attempt corrects a mistyped password. Only the owner can read it. */
export async function saveProxyEnvironment(io: Io): Promise<void> {
  const { env, files, configFiles } = io;
  const path = fileOf('agent');
  if (!(env['HTTPS_PROXY'] || env['https_proxy'])) return;
  const text = await readText(io, 'agent');
  if (text !== render(parseEnv(text)) && (await files.stat(path).catch(() => undefined))) return;
  // `sudo` drops variables, which must not allow direct connections again.
  const { ROLLCALL_PROXY_ONLY } = parseEnv(text);
  await configFiles.put({ path, text: render({ ROLLCALL_PROXY_ONLY, ...env }), readers: {} });
}

/** The variables that the unit would load. If they concern the proxy, they also clear its other variables. */
export async function readUnitEnvironment(io: Io, name: DaemonName): Promise<Environment> {
  const found = parseEnv(await readText(io, name));
  const cleared = PROXY_VARIABLES.some((each) => each in found) ? PROXY_VARIABLES : [];
  return { ...Object.fromEntries(cleared.map((each) => [each, undefined])), ...found };
}

/** `undefined` if the file is absent or unreadable, or names no proxy. */
export async function readProxyEnvironment(io: Io): Promise<Environment | undefined> {
  const found = await readUnitEnvironment(io, 'agent');
  return 'HTTPS_PROXY' in found ? found : undefined;
}

function readText(io: Io, name: DaemonName): Promise<string> {
  return readPlainText({ io }, fileOf(name), limits.secretFileMaxBytes).catch(() => '');
}

function render(env: Environment): string {
  const lines = [...PROXY_VARIABLES, 'ROLLCALL_PROXY_ONLY'].flatMap((name) =>
    env[name] ? `${name}='${env[name].replaceAll("'", '%27')}'\n` : [],
  );
  return HEADER + lines.join('');
}
