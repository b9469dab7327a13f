/** Text layout: labeled fields, word wrapping and counts. */

import type { NamedPath } from '@rollcall/core/internal/dependents';
import { limits } from '@rollcall/core/limits';
import { printable } from '@rollcall/core/wording';
import type { Style } from './style.ts';
import type { Cell } from './table.ts';

/** The width, colors and current time for formatting output. */
export interface View {
  readonly width: number;
  readonly style: Style;
  readonly nowMs: number;
  /** The managed files of the plan or status on this page, so that findings show their paths. */
  readonly managedFiles?: readonly NamedPath[] | undefined;
}

/** Formats `label   value` lines with aligned, wrapped values. */
export function formatFields(fields: readonly (readonly [string, Cell])[], view: View, indent = 2): string[] {
  const labelWidth = Math.max(...fields.map(([label]) => label.length)) + 2;
  return fields.flatMap(([label, value]) => {
    const [text, paint] = typeof value === 'string' ? [value, (line: string) => line] : [value.text, value.paint];
    return wrap(text, view.width - indent - labelWidth).map((line, at) => {
      const lead = (at === 0 ? label : '').padEnd(labelWidth);
      return `${' '.repeat(indent)}${view.style.dim(lead)}${paint(line)}`.trimEnd();
    });
  });
}

/** Phrases that stay on one line, so that a command can be copied, and a time can be read at a glance. */
const UNBROKEN: readonly RegExp[] = [
  /`[^`]*`/,
  // Agents and issuers send commands without backticks: "run: chmod …", "run GRANT …". These end with their sentence.
  /(?:(?<=\brun: )[a-z]|(?<=\b[Rr]un )[A-Z]{5,} |(?<=: )rollcall ).*?(?=\. |$)/,
  // "3 s", "in 2 days", "2026-11-29T14:00:00Z (3 s ago)"
  /(?:\dZ \()?\b(?:in )?\d+ (?:ms|s|min|h|d|(?:millisecond|second|minute|hour|day)s?)\b(?: (?:ago|ahead|behind)\b)?/,
];
const WORD = new RegExp(`(?:${UNBROKEN.map(({ source }) => source).join('|')}|\\S)+`, 'g');

/** Wraps at word boundaries. A word, command or time that is longer than `width` gets a line of its own. */
export function wrap(text: string, width: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const [word] of printable(text).matchAll(WORD)) {
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line);
      line = word;
    } else {
      line = line === '' ? word : `${line} ${word}`;
    }
  }
  return [...lines, line];
}

export function indented(text: string, view: View, indent: number): string[] {
  return wrap(text, view.width - indent).map((line) => `${' '.repeat(indent)}${line}`);
}

/** Formats the first rows, followed by the number of omitted ones. */
export function firstOf<T, Line = string>(
  all: readonly T[],
  format: (item: T) => readonly Line[],
  indent = 2,
): (Line | string)[] {
  const lines = all.slice(0, limits.outputListRows).flatMap(format);
  const more = all.length - limits.outputListRows;
  return more > 0 ? [...lines, `${' '.repeat(indent)}… and ${more} more (see --json)`] : lines;
}

/** The first names, and how many more there are. */
export function formatNames(names: readonly (string | number)[]): string {
  const more = names.length - limits.namesInSentence;
  const shown = names.slice(0, limits.namesInSentence).join(', ');
  return more > 0 ? `${shown} … and ${more} more (see --json)` : shown;
}
