/** Finds the files that a program names. A daemon has usually closed its configuration, so open files say too little. */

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
/** As in `include_dir /etc/a`, `IncludeOptional a/*.conf`, `!include_try a`, and supervisord's `files = a`. */
const INCLUDE = /^[ \t]*(?:[!@$.]?include[\w-]*|files(?=[ \t]*=))[ \t=:]+(.+)/gim;
/** Libraries load these from the working directory. */
const DOTENV = ['.env', '.env.local', '.env.production'];

export interface NamedFiles {
  readonly realPath: (path: string) => string | undefined;
  /** Whether the path is on a mount whose server could block the search. */
  readonly isAvoided: (path: string) => boolean;
  /** Empty unless it is a small text file. */
  readonly readText: (path: string) => string;
  /** The real paths in the commands, in the scripts and settings that those name, and in the working directory. */
  readonly namedBy: (launcher: Launcher) => string[];
  /** The real paths that these configuration files include, at any depth. */
  readonly includedBy: (files: readonly string[]) => string[];
  /** The real paths of the wanted files whose absolute path stands in this one. */
  readonly mentionedBy: (file: string) => string[];
  /** The real paths of the entries of a directory, or of the matches of a glob in the last name of `pattern`. */
  readonly expand: (pattern: string) => string[];
  /** Returns the same functions for a user unit. They find only what its user may read. */
  readonly asUser: (owner: Account) => NamedFiles;
}

/** `wanted` has the paths of the copies. */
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
    return withReach(wanted, { realPath: readablePath, isAvoided, asUser });
  };
  return withReach(wanted, { realPath, isAvoided, asUser });
}

function withReach(
  wanted: readonly string[],
  reach: Pick<NamedFiles, 'realPath' | 'isAvoided' | 'asUser'>,
): NamedFiles {
  const { realPath } = reach;
  const names = new Set([...wanted.map((path) => basename(path)), ...DOTENV]);
  const readText = (path: string): string => {
    const real = realPath(path);
    let text = '';
    // Any user can name a device, and opening one may have effects.
    if (real === undefined || !attempt(() => statSync(real).isFile())) return text;
    readPieces(real, { maxBytes: SCRIPT_BYTES }, (piece) => {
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
  return { ...reach, readText, namedBy, includedBy, mentionedBy, expand };
}

/** Some programs resolve a relative path from the including file, and others from the first one. */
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
