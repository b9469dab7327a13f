/**
 * The secondary is the location from which a server reads the second token that it accepts. It contains the accepted
 * version that the host does not send: the new one before the host switches, and the old one afterwards.
 */
import type { KeyList } from '../uses/key-list.ts';

const LIST_FORMATS = ['comma', 'space', 'json', 'lines'] as const;

export type Secondary =
  /** A file that contains nothing but the token. */
  | { readonly kind: 'file'; readonly path: string; readonly isEmptyWhenIdle?: boolean }
  /** Another setting in the managed file. */
  | { readonly kind: 'variable'; readonly variable: string; readonly isEmptyWhenIdle?: boolean }
  /** The token's own setting takes a list. `place` selects that setting if the file has the token in several. */
  | { readonly kind: 'list'; readonly format: (typeof LIST_FORMATS)[number]; readonly place?: string };

/** Says how a text stores a second version: in the list of a key, or in the secondary of a token. */
export interface ValueList {
  /** The setting that contains only the second version. */
  readonly variable?: string;
  /** `single`: `variable` takes one value. `elsewhere`: another file contains the second version. */
  readonly format: KeyList['format'] | 'lines' | 'single' | 'elsewhere';
  /** Only the place with this name takes the list. By default, every place does. */
  readonly place?: string | undefined;
  /** While only one version is accepted, `variable` is empty instead of repeating that version. */
  readonly isEmptyWhenIdle?: boolean | undefined;
}

export const SECONDARY_FORMS: string = `an absolute path, the name of a variable, or list:FORMAT with one of ${LIST_FORMATS.join(', ')}`;

/** Parses `/PATH`, `VARIABLE`, `list:FORMAT` or `list:FORMAT:PLACE`. Returns `undefined` for any other text. */
export function parseSecondary(text: string): Secondary | undefined {
  if (text.startsWith('/')) return { kind: 'file', path: text };
  if (/^[A-Za-z_][\w.-]{0,63}$/.test(text)) return { kind: 'variable', variable: text };
  const [, name, place] = /^list:(\w+)(?::([ -~]{1,200}))?$/.exec(text) ?? [];
  const format = LIST_FORMATS.find((known) => known === name);
  return format && { kind: 'list', format, ...(place && { place }) };
}

/** Returns the text that `parseSecondary` reads. */
export function formatSecondary(secondary: Secondary): string {
  if (secondary.kind === 'file') return secondary.path;
  if (secondary.kind === 'variable') return secondary.variable;
  return ['list', secondary.format, secondary.place ?? []].flat().join(':');
}

/** Returns how the managed file itself stores the second version. */
export function valueListOf(secondary: Secondary): ValueList {
  if (secondary.kind === 'file') return { format: 'elsewhere' };
  if (secondary.kind === 'list') return { format: secondary.format, place: secondary.place };
  return { format: 'single', variable: secondary.variable, isEmptyWhenIdle: secondary.isEmptyWhenIdle };
}

/** Returns whether the place with this name contains both versions. */
export function takesBothVersions(list: ValueList | undefined, name: string): boolean {
  return list !== undefined && !list.variable && list.format !== 'elsewhere' && (list.place ?? name) === name;
}
