/** Turns the Markdown of the repository into the input of VitePress. Every file that a page links to joins the site. */
import { existsSync, globSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';

const HOME = 'docs/tutorial.md';
const CODE_OR_LINK = /^ *(`{3,})[\s\S]*?^ *\1$|`[^`]*`|\]\((?![a-z]+:|#)([^)#\s]+)/gm;
/** Browsers display these by themselves. */
const RAW = /\.json$/;
const IMAGE = /^docs\/images\//;

/** Returns the content of each file by its path in the site's source. Throws on a link to a missing file. */
export function collectPages(root: string): ReadonlyMap<string, string | Buffer> {
  const pages = new Map<string, string | Buffer>();
  const wanted = new Set(globSync(['docs/**/*.md', 'docs/images/**/*.*'], { cwd: root }));
  // The loop also visits the files that it adds.
  for (const path of wanted) {
    if (RAW.test(path) || IMAGE.test(path)) {
      pages.set(posix.join(RAW.test(path) ? 'public' : '', sitePath(path)), readFileSync(join(root, path)));
      continue;
    }
    const text = toMarkdown(root, path).replaceAll(CODE_OR_LINK, (found, _fence, link?: string) => {
      if (link === undefined) return found;
      const target = posix.join(posix.dirname(path), link).replace(/\/$/, '');
      if (!existsSync(join(root, target))) throw new Error(`${path} links to ${link}, which does not exist.`);
      wanted.add(target);
      return `](./${posix.relative(posix.dirname(sitePath(path)), sitePath(target))}`;
    });
    pages.set(sitePath(path), text);
  }
  return pages;
}

/** Maps a path in the repository to its path in the site. */
export function sitePath(path: string): string {
  if (path === HOME) return 'index.md';
  const moved = path.startsWith('docs/') ? path.slice('docs/'.length) : `repository/${path}`;
  return path.endsWith('.md') || RAW.test(path) || IMAGE.test(path) ? moved : `${moved}.md`;
}

/** A source file becomes a page with its code, and a directory a page with its files. The search omits both. */
function toMarkdown(root: string, path: string): string {
  const file = join(root, path);
  if (path.endsWith('.md')) return readFileSync(file, 'utf8');
  const head = `---\nsearch: false\naside: false\n---\n\n# ${path}\n\n`;
  if (!statSync(file).isDirectory())
    return `${head}\`\`\`\`${posix.extname(path).slice(1)}\n${readFileSync(file, 'utf8')}\`\`\`\`\n`;
  const names = readdirSync(file, { withFileTypes: true }).flatMap((entry) => (entry.isFile() ? [entry.name] : []));
  return `${head}${names.map((name) => `- [${name}](${posix.basename(path)}/${name})\n`).join('')}`;
}
