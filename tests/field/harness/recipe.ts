/** Members deploy the text of the example, so a recipe cannot differ from what was tested. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../e2e/harness/child.ts';

const RECIPES = join(root, 'examples/recipes.md');

/** Returns the program's heading as the page spells it. */
export function readHeading(program: string): string {
  return readSection(program).split('\n')[0] ?? '';
}

/** Returns a code block under the program's heading. `index` counts the blocks in that language. */
export function readRecipe(program: string, language: string, index = 0): string {
  const blocks = readSection(program).split('```');
  const block = blocks.filter((text) => text.startsWith(`${language}\n`))[index];
  if (block === undefined) throw new Error(`The recipe for ${program} has no ${language} block ${index + 1}.`);
  return block.slice(language.length + 1);
}

/** Returns each command on one line. */
export function readCommands(program: string, index: number): string[] {
  return readRecipe(program, 'sh', index)
    .replaceAll(/\\\n */g, '')
    .trim()
    .split('\n');
}

/** Shortens the lifetime in a command or a fleet file, so that a rotation can end. */
export function withLifetime(text: string, seconds: number): string {
  return text.replace(/(?<=lifetime:? )\w+/, `${seconds}s`);
}

function readSection(program: string): string {
  const sections = readFileSync(RECIPES, 'utf8').split(/^##+ /m);
  const section = sections.find((text) => text.toLowerCase().startsWith(`${program.toLowerCase()}\n`));
  if (section === undefined) throw new Error(`${RECIPES} has no heading ${program}.`);
  return section;
}

/** Leaves out the sections of these programs, for the test that runs all other recipes. */
export function withoutRecipes(page: string, programs: readonly string[]): string {
  return programs.reduce((text, program) => text.replace(readSection(program), '\n'), page);
}
