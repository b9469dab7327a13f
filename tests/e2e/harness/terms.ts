/** Counts what a reader has to learn. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './child.ts';

/** Words that a first rotation must not need. */
export const INTERNAL_TERMS: RegExp = /\b(?:master|pin(?:s|ned)?|incarnations?|revisions?|leases?)\b/i;

/** The glossary's entries and the words that it defines in italics, as far as `text` uses them. Paths are not read. */
export function findTerms(text: string): string[] {
  const glossary = readFileSync(join(root, 'docs/concepts/glossary.md'), 'utf8');
  const terms = [...glossary.matchAll(/^\| ([a-z][^|]*) \||\*([^*]+)\*/gm)]
    .flatMap(([, entry, italic]) => (entry ?? italic ?? '').split(', '))
    .map((term) => term.replace(/s$/, ''));
  // "Stored data" has nothing to do with the glossary's store.
  const words = text
    .replaceAll(/\S*\/\S*/g, '')
    .replaceAll(/\s+/g, ' ')
    .replaceAll('stored data', 'data');
  return [...new Set(terms)].filter((term) => new RegExp(`\\b${term}(?:s|e?d)?\\b`, 'i').test(words));
}
