/**
 * Finds the files that a program refers to in its command line, its scripts and its configuration. The scan uses this
 * to tell which program reads a file that contains a secret. Open files are not enough for that, because a daemon has
 * usually closed its configuration.
 */

import { readdirSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, matchesGlob, resolve } from 'node:path';
import type { Account } from '@rollcall/core/internal/units';
import { isWithin, readPieces } from '@rollcall/protocol/adapters/search-files';
import { attempt } from '@rollcall/run/internal/run-files';
import { type Launcher, wordsIn } from '../../scan/launchers.ts';
import { classifyMount } from '../../scan/visibility.ts';
import { readMounts } from '../system/read-proc.ts';
import { isReadableBy } from '../system/user-files.ts';

const SCRIPT_BYTES = 262_144;
const MOST_WORDS = 64;
const MOST_INCLUDES = 512;
/**
 * Matches include directives, such as `include_dir /etc/a`, `IncludeOptional a/*.conf`, `!include_try a`, and
 * supervisord's `files = a`.
 */
const INCLUDE = /^[ \t]*(?:[!@$.]?include[\w-]*|files(?=[ \t]*=))[ \t=:]+(.+)/gim;
/** Libraries load these from the working directory. */
const DOTENV = ['.env', '.env.local', '.env.production'];

/** Functions that look up files. They treat a missing, unreadable or avoided path as absent, and do not throw. */
export interface NamedFiles {
  /** Resolves symbolic links. Returns `undefined` if the path is absent. */
  readonly realPath: (path: string) => string | undefined;
  /** Returns whether the path is on a non-local mount, whose server could make the scan hang. */
  readonly isAvoided: (path: string) => boolean;
  /** Returns the content of a small text file, or an empty string for anything else. */
  readonly readText: (path: string) => string;
  /**
   * Returns the real paths that a command refers to: its own words, the wanted files that those files mention, and the
   * dotenv files in its working directory. Returns nothing if no files are wanted.
   */
  readonly namedBy: (launcher: Launcher) => string[];
  /** Returns the real paths that these configuration files include, at any depth. */
  readonly includedBy: (files: readonly string[]) => string[];
  /** Returns the real paths of the absolute paths in this file that end in the name of a wanted or dotenv file. */
  readonly mentionedBy: (file: string) => string[];
  /** Returns the real paths of `pattern` and its directory entries, or of the matches of a glob in its last part. */
  readonly expand: (pattern: string) => string[];
  /** Returns the same functions for a user unit. They find only what its user may read. */
  readonly asUser: (owner: Account) => NamedFiles;
}

/**
 * Creates the lookup functions. `wanted` lists the files in which the scan found a secret. Non-local mounts are
 * avoided, except for the root file system and the mounts that contain a wanted file.
 */
export function createNamedFiles(wanted: readonly string[]): NamedFiles {
  const avoided = [...readMounts()]
    .filter(([mount, kind]) => classifyMount(kind) !== 'local' && mount !== '/')
    .map(([mount]) => mount)
    .filter((mount) => !wanted.some((path) => isWithin(path, mount)));
  const isAvoided = (path: string): boolean => avoided.some((mount) => isWithin(path, mount));
  const unlessAvoided = (path: string | undefined): string | undefined => (isAvoided(path ?? '') ? undefined : path);
  const realPath = (path: string): string | undefined =>
    unlessAvoided(path) && unlessAvoided(attempt(() => realpathSync.native(path)));
  const asUser = (owner: Account): NamedFiles => {
    const readablePath = (path: string): string | undefined => {
      const real = realPath(path);
      return real && isReadableBy(owner, real) ? real : undefined;
    };
    return buildNamedFiles(wanted, { realPath: readablePath, isAvoided, asUser });
  };
  return buildNamedFiles(wanted, { realPath, isAvoided, asUser });
}

/** Builds the remaining functions on `access`, whose `realPath` decides which files are visible. */
function buildNamedFiles(
  wanted: readonly string[],
  access: Pick<NamedFiles, 'realPath' | 'isAvoided' | 'asUser'>,
): NamedFiles {
  const { realPath } = access;
  const names = new Set([...wanted.map((path) => basename(path)), ...DOTENV]);
  const readText = (path: string): string => {
    const real = realPath(path);
    let text = '';
    // Any user can put the path of a device in a command line, and opening a device may have side effects.
    if (real === undefined || !attempt(() => statSync(real).isFile())) return text;
    readPieces(real, { maxBytes: SCRIPT_BYTES }, (piece) => {
      // `readPieces` adds a newline before and after the content, which `subarray` removes. A zero byte means a binary
      // file.
      if (!piece.includes(0)) text = piece.subarray(1, -1).toString();
      return true;
    });
    return text;
  };

  const mentions = new Map<string, string[]>();
  const mentionedIn = (script: string): string[] => {
    const found = mentions.get(script) ?? wordsIn(readText(script)).filter((word) => names.has(basename(word)));
    mentions.set(script, found);
    return found.slice(0, MOST_WORDS);
  };
  const namedBy = ({ words, directory = '/' }: Launcher): string[] => {
    if (wanted.length === 0) return [];
    const direct = words.slice(0, MOST_WORDS).flatMap((word) => realPath(resolve(directory, word)) ?? []);
    const indirect = direct.flatMap((script) =>
      mentionedIn(script).flatMap((word) => [resolve(directory, word), join(dirname(script), word)]),
    );
    const loaded = directory === '/' ? [] : DOTENV.map((name) => join(directory, name));
    return [...direct, ...[...indirect, ...loaded].flatMap((path) => realPath(path) ?? [])];
  };
  const expand = (pattern: string): string[] => {
    const list = (directory: string): string[] =>
      (attempt(() => readdirSync(realPath(directory) ?? '')) ?? []).map((name) => join(directory, name));
    const paths = /[*?[]/.test(pattern)
      ? list(dirname(pattern)).filter((path) => matchesGlob(path, pattern))
      : [pattern, ...list(pattern)];
    return paths.flatMap((path) => realPath(path) ?? []);
  };
  const includedBy = (roots: readonly string[]): string[] =>
    roots.flatMap((root) => followIncludes(root, readText, expand));
  const mentionedBy = (file: string): string[] =>
    mentionedIn(file).flatMap((word) => (word.startsWith('/') ? (realPath(word) ?? []) : []));
  return { ...access, readText, namedBy, includedBy, mentionedBy, expand };
}

/**
 * Lists the files that `root` includes, directly or indirectly. A relative path is tried from both the including file
 * and `root`, because programs differ in that.
 */
function followIncludes(root: string, readText: NamedFiles['readText'], expand: NamedFiles['expand']): string[] {
  const reached = new Set([root]);
  for (const file of reached) {
    if (reached.size > MOST_INCLUDES) break;
    const targets = [...readText(file).matchAll(INCLUDE)].flatMap(([, rest = '']) => rest.match(/[^\s"';,]+/g) ?? []);
    for (const target of targets.slice(0, MOST_WORDS))
      for (const from of new Set([dirname(file), dirname(root)]))
        for (const path of /\w/.test(target) ? expand(resolve(from, target)) : []) reached.add(path);
  }
  return [...reached].slice(1);
}
