/** The settings that tell the agent where a service's inner token is. */
import { resolve } from 'node:path';

/** `file`: the value of `--inner-token-file`. */
export function innerTokenSettings(file: string | undefined, proxyDirectory: string): Record<string, string> {
  if (file === undefined) return {};
  const isPipe = /^(?:-$|\/dev\/(?:stdin|fd\/)|\/proc\/)/.test(file);
  return { proxy_directory: proxyDirectory, ...(!isPipe && { inner_token_file: resolve(file) }) };
}
