/** main.ts copies this file next to the style sheet and the sidebar. */
import { readFileSync } from 'node:fs';

const read = (name) => readFileSync(new URL(name, import.meta.url), 'utf8');

export default {
  title: 'Rollcall',
  description: 'Authenticate the hosts of a fleet, and rotate the credentials of their programs.',
  head: [
    ['link', { rel: 'icon', href: 'data:,' }],
    ['style', {}, read('style.css')],
  ],
  markdown: {
    anchor: { slugify },
    // The highlighter has no grammar for these.
    languageAlias: { caddy: 'nginx', haproxy: 'nginx' },
    config: (markdown) => {
      // Otherwise Vue evaluates `{{send}}`.
      const render = markdown.renderer.rules.code_inline;
      markdown.renderer.rules.code_inline = (...args) => render(...args).replace('<code', '<code v-pre');
    },
  },
  // The search index is one large file, which loads only when the search opens.
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
  themeConfig: {
    sidebar: JSON.parse(read('sidebar.json')),
    nav: [
      { text: 'Tutorial', link: '/' },
      { text: 'Commands', link: '/reference/commands' },
      { text: 'All pages', link: '/README' },
    ],
    outline: [2, 3],
    search: {
      provider: 'local',
      options: { detailedView: true, miniSearch: { searchOptions: { combineWith: 'AND' } } },
    },
  },
};

/** The anchors that GitHub generates, so that links work in both places. */
function slugify(heading) {
  return heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');
}
