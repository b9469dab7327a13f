/** Renders the table in docs/concepts/callers.md from the rules for callers. */
import { settlingRules } from '@rollcall/core/internal/settling-rules';

const NOTE =
  '<!-- `npm run docs` writes this table from packages/core/src/rotation/callers/settling-rules.ts. Change that file, not the table. -->';
const HEAD = '| Rule | Condition | It blocks the rotation | The hub asks you |\n|---|---|---|---|\n';
const TABLE = /^<!-- `npm run docs` .*\n\n(?:\|.*\n)+/m;

/** Returns the page with a current table. Throws if the page has no table under the note. */
export function renderSettlingRules(page: string): string {
  if (!TABLE.test(page)) throw new Error(`The page needs a table under this line: ${NOTE}`);
  const rows = settlingRules.map(
    ({ name, condition, wait, patience }) =>
      `| \`${name}\` | ${condition} | ${wait.text} | ${patience?.text ?? 'never'} |\n`,
  );
  return page.replace(TABLE, () => `${NOTE}\n\n${HEAD}${rows.join('')}`);
}
