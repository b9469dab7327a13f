/**
 * Finds the host names and paths in a server's configuration, in any format. A handshake cannot list a server's names,
 * so these words are the guesses that `survey-tls.ts` tests.
 */

import { dirname, join, resolve } from 'node:path';
import type { Context } from '../../../verb.ts';
import { argumentsOf, readIfFile, type Unit } from '../read-unit.ts';

export interface ConfigText {
  readonly text: string;
  /** Relative paths in the text may start at any of these directories. */
  readonly bases: readonly string[];
}

export interface ConfigWords {
  /** The names in the files with the secret. */
  readonly ownNames: readonly string[];
  readonly names: readonly string[];
  readonly paths: readonly string[];
}

const MAX_FILES = 500;
const MAX_WORDS = 300;
const HOST_NAME = /(?<![\w./*-])(?:\*?\.)?(?:[a-z\d][a-z\d-]{0,62}\.){1,8}[a-z]{2,24}(?![\w/-]|\.\w)/g;
const PATH = /[\w.@+/-]+/g;
const COMMENT = /^\s*#.*$/gm;

/** Reads the unit's arguments and variables, the files with its secret, and the directory below /etc that contains those. */
export async function readConfigWords(context: Context, unit: Unit, files: readonly string[]): Promise<ConfigWords> {
  const roots = [...new Set(files.flatMap((path) => /^(?:\/usr\/local)?\/etc\/[^/]+(?=\/)/.exec(path) ?? []))];
  const read = async (path: string): Promise<ConfigText> => ({
    text: (await readIfFile(context, path).catch(() => '')).toString(),
    bases: [dirname(path), ...roots],
  });
  const others: ConfigText[] = [];
  const queue = [...roots];
  for (const path of queue) {
    const entries = await context.io.configFiles.list(path).catch(() => []);
    queue.push(...entries.slice(0, MAX_FILES - queue.length).map((name) => join(path, name)));
    others.push(await read(path));
  }
  const settings = [...unit.commands.flatMap((command) => argumentsOf(unit, command)), ...unit.variables.values()];
  const own = [...(await Promise.all(files.map(read))), { text: settings.join('\n'), bases: ['/'] }];
  return findWords(own, others);
}

/** Returns the words outside comment lines. Those of `own` come first, and a wildcard becomes one name that it matches. */
export function findWords(own: readonly ConfigText[], others: readonly ConfigText[]): ConfigWords {
  const wordsOf = (text: string, pattern: RegExp): string[] => text.replaceAll(COMMENT, '').match(pattern) ?? [];
  const namesOf = (texts: readonly ConfigText[]): string[] =>
    limit(texts.flatMap(({ text }) => wordsOf(text, HOST_NAME).map((name) => name.replace(/^\*?\./, 'any.'))));
  const paths = [...own, ...others].flatMap(({ text, bases }) =>
    wordsOf(text, PATH)
      .filter((word) => /[./]/.test(word) && /key|pem/i.test(word))
      .flatMap((word) => bases.map((base) => resolve(base, word))),
  );
  return { ownNames: namesOf(own), names: namesOf([...own, ...others]), paths: limit(paths) };
}

function limit(words: readonly string[]): string[] {
  return [...new Set(words)].slice(0, MAX_WORDS);
}
