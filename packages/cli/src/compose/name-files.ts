/** Decides where the secrets of a Compose service may be, from its Compose files and mounts. */
import { dirname, resolve } from 'node:path';

/** Other programs own what is there. A service that mounts one of these watches the host. */
const OF_THE_HOST =
  /^\/(?:[^/]*|var\/(?:lib|lib\/docker|log|run)|(?:proc|sys|dev|var\/log|var\/lib\/docker\/containers)\/.*)$/;
const OF_TOOLS = /^(?:\.git|node_modules|vendor|__pycache__|\.?venv|site-packages)$/;

/** Each word may be a path, as after `env_file` or `include`. Compose itself does not print those. */
export function listNamedPaths(composeFile: string, text: string): string[] {
  const words = text.replaceAll(/(?:^|\s)#.*/gm, '').match(/(?<=")[^"\n]+(?=")|(?<=')[^'\n]+(?=')|[\w./@+-]+/g) ?? [];
  return [...new Set(words.filter((word) => !word.includes('\0')).map((word) => resolve(dirname(composeFile), word)))];
}

export function isComposeFile(path: string): boolean {
  return /\.ya?ml$/.test(path);
}

export function isSearchedFolder(path: string): boolean {
  return !OF_THE_HOST.test(path) && !OF_TOOLS.test(path.slice(path.lastIndexOf('/') + 1));
}
