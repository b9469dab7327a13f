/** The commands of the README, the tutorial and the section on `rollcall run`, which tests pick by their first words. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './child.ts';
import { readBlocks } from './documents.ts';

const read = (page: string): string => readFileSync(join(root, page), 'utf8');

/** The part of docs/guides/special-cases.md that these tests run. */
export const RUN_SECTION: RegExp = /^## `rollcall run`$.*?(?=^## )/ms;

export function readFirstSteps(): { readonly step: (start: string) => string; readonly unused: () => string[] } {
  const onRun = RUN_SECTION.exec(read('docs/guides/special-cases.md'))?.[0] ?? '';
  const commands = [read('README.md'), read('docs/tutorial.md'), onRun]
    .flatMap(readBlocks)
    .flatMap(({ steps }) => steps.map(({ command }) => command));
  const used = new Set<string>();
  return {
    step(start) {
      const found = commands.find((command) => command.replace(/^rollcall /, '').startsWith(start));
      if (found === undefined) throw new Error(`no page has the command ${start}`);
      used.add(found);
      return found;
    },
    unused: () => [...new Set(commands)].filter((command) => command.startsWith('rollcall') && !used.has(command)),
  };
}

/** Makes the printed `hub init` listen on this loopback port, instead of the machine's first address. */
export function onLoopback(hubInit: string, port: number): string {
  const printedAddress = /"\$\(hostname -I.*?\):7443"/;
  if (!printedAddress.test(hubInit)) throw new Error(`this command has another address: ${hubInit}`);
  return hubInit.replace(printedAddress, `127.0.0.1:${port}`);
}

/** Makes the printed `host join-token` admit three web hosts instead of one. */
export function forThreeWebHosts(joinToken: string): string {
  return joinToken.replace('web-1', 'web-[1-3]');
}

/** Returns a script that runs the import on a terminal, and says that our own servers check the one secret. */
export function importAsToken(command: string): string {
  const answer = (question: string, text: string): string =>
    `until grep -qs '${question}' imported; do sleep 1; done; echo ${text};`;
  return `{ ${answer('Choose', '1')} ${answer('y/N', 'y')} } | NO_COLOR=1 timeout 100 script -qefc '${command}' imported`;
}

/** Returns a script that runs the command on a terminal, and answers each question with no. */
export function declining(command: string): string {
  return `while echo n 2> /dev/null; do sleep 1; done | NO_COLOR=1 timeout 100 script -qefc '${command}' /dev/null`;
}
