/** Builds HTML in which every string is text, unless one of these functions made it. */
import { printable } from '../wording/printable.ts';

export interface Markup {
  readonly html: string;
}

export type Content = string | Markup | readonly Content[];

const BLOCKS = /^(?:main|section|h\d|p|ul|li|dl|dd|table|tr|pre|title)$/;

export function tag(name: string, content: Content, attributes: Readonly<Record<string, string>> = {}): Markup {
  const listed = Object.entries(attributes).map(([key, value]) => ` ${key}="${toHtml(value)}"`);
  return { html: `<${name}${listed.join('')}>${toHtml(content)}</${name}>${BLOCKS.test(name) ? '\n' : ''}` };
}

/** Each cell repeats its column's title, because a narrow screen has no header row. */
export function table(titles: readonly string[], rows: readonly (readonly Content[])[]): Markup {
  const head = titles.map((title) => tag('th', title, { scope: 'col' }));
  const toCell = (cell: Content, at: number): Markup => tag('td', tag('div', cell), { 'data-title': titles[at] ?? '' });
  const body = rows.map((cells) => tag('tr', cells.map(toCell)));
  return tag('table', [tag('thead', tag('tr', head)), tag('tbody', body)]);
}

/** The result is ASCII, so that a shell or an editor with another code page cannot change it. */
export function toHtml(content: Content): string {
  if (typeof content !== 'string') return 'html' in content ? content.html : content.map(toHtml).join('');
  return printable(content).replaceAll(/[&<>"']|[^ -~]/gu, (character) => `&#${character.codePointAt(0)};`);
}
