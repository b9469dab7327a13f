/** Members deploy the text of the guide, so a recipe cannot differ from what was tested. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../e2e/harness/child.ts';

/** Returns the first code block in that language under the program's heading. */
export function readRecipe(program: string, language: string): string {
  const sections = readFileSync(join(root, 'docs/guides/recipes.md'), 'utf8').split(/^##+ /m);
  const section = sections.find((text) => text.toLowerCase().startsWith(`${program}\n`));
  const block = section?.split('```').find((text) => text.startsWith(`${language}\n`));
  if (block === undefined) throw new Error(`The recipe for ${program} has no ${language} block.`);
  return block.slice(language.length + 1);
}
