/** Chooses the directories in which a running unit may keep configuration that its unit file and arguments do not name. */
import { type Account, localNameOf } from '@rollcall/core/internal/units';
import { isCommonDirectory } from './likely-readers.ts';

/** They name programs, libraries, the caller's directory, or what the unit writes for itself. */
const OTHER_PURPOSE =
  /^(?:(?:|LD_LIBRARY_|MAN|CLASS|PYTHON|NODE_|GEM_|GO)PATH|_|SHELL|(?:OLD)?PWD|(?:\w*_)?(?:TMP|TEMP|CACHE|LOG)S?_?(?:DIR|DIRECTORY|HOME|PATH|FILE)?)$/;
/** Installed programs, and what does not outlast a boot. The default paths of the search include /usr/local. */
const NO_SETTINGS = /^\/(?:usr|s?bin|lib\w*|boot|snap|nix|run|var\/(?:run|lock))(?:\/|$)/;
const PATHS_PER_UNIT = 16;

/** Returns the absolute paths that these variables, each as NAME=VALUE, name. A list of paths, such as `PATH`, names none. */
export function listVariablePaths(variables: readonly string[]): string[] {
  const paths = variables.flatMap((variable) => {
    const [, name = '', path] = /^(\w+)=(\/[^:\n]*?)\/*$/.exec(variable) ?? [];
    return path !== undefined && !OTHER_PURPOSE.test(name) && mayHaveSettings(path) ? path : [];
  });
  return [...new Set(paths)].slice(0, PATHS_PER_UNIT);
}

/** Returns whether a home directory, or a path from a variable, is specific enough to search. */
export function mayHaveSettings(path: string): boolean {
  return !isCommonDirectory(path) && !NO_SETTINGS.test(path);
}

/** Returns the directories in the home of a user unit's owner that are named after the unit or one of its programs. */
export function listOwnDirectories(unit: string, { home }: Account, programs: readonly string[]): string[] {
  const names = new Set([localNameOf(unit).replace(/(?:@.*)?\.service$/, ''), ...programs]);
  return [...names]
    .filter((name) => /^\w[\w.-]*$/.test(name))
    .flatMap((name) => ['.config/', '.local/state/', '.local/share/', '.'].map((top) => `${home}/${top}${name}`));
}
