/** Builds the sidebar from docs/README.md, so that the site and the Markdown have one table of contents. */
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { sitePath } from './pages.ts';

export interface Item {
  readonly text: string;
  readonly link?: string;
  readonly collapsed?: boolean;
  readonly items?: readonly Item[];
}

/**
 * Each heading is a group, with the first link of each list item or table row. A subheading is a group inside that one.
 * A README brings its directory along.
 */
export function readNavigation(root: string): readonly Item[] {
  const read = (path: string) => readFileSync(join(root, path), 'utf8');
  const sections = read('docs/README.md').split(/^## /m).slice(1);
  const listed = new Set(sections.flatMap(readLinks).map(({ path }) => path));

  const toItem = ({ text, path }: Link): Item => {
    const item = { text, link: `/${sitePath(path)}` };
    if (posix.basename(path) !== 'README.md') return item;
    const items = readdirSync(join(root, posix.dirname(path)))
      .map((name) => posix.join(posix.dirname(path), name))
      .filter((each) => each.endsWith('.md') && !listed.has(each))
      .map((each) => toItem({ text: /^# (.+)/m.exec(read(each))?.[1] ?? each, path: each }));
    return { ...item, collapsed: true, items };
  };

  const toGroup = (section: string, collapsed: boolean): Item => {
    const [own = '', ...inner] = section.split(/^### /m);
    const items = [...readLinks(own).map(toItem), ...inner.map((each) => toGroup(each, true))];
    return { text: own.slice(0, own.indexOf('\n')), collapsed, items };
  };

  return sections.map((section, index) => toGroup(section, index > 0));
}

interface Link {
  readonly text: string;
  readonly path: string;
}

function readLinks(section: string): readonly Link[] {
  return [...section.matchAll(/^[-|] .*?\[(.+?)\]\(([^)#]+)/gm)].map(([, text = '', link = '']) => ({
    text,
    path: posix.join('docs', link),
  }));
}
