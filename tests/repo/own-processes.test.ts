/** Tests, examples and benchmarks must not search the other processes of the machine. */
import { expect, it } from 'vitest';
import { isCode, isTest, repositoryFiles } from './source-tree.ts';

const NARROWS = /ROLLCALL_SCAN_PROCESSES|scan[_-]processes|scanProcesses/;
/** A file that builds an environment for the command, or runs an agent in its own process. */
const BUILDS_ENVIRONMENT = /\b(?:spawn|execFile)\b.*\b(?:PATH|HOME):/s;
const MAY_START_AGENT = /agent'?,?\s+'?(?:start|join)\b|ROLLCALL_(?:HUB|DIR|STATE)\b/;
/** These run whatever command their caller gives them. */
const LAUNCHER = /^(?:tests\/e2e\/harness\/(?:child|tool|shell|document-world)|bench\/workspace)\.ts$/;

it('every file that launches agents sets `scan_processes`', () => {
  const launchers = repositoryFiles()
    .filter(({ path }) => isCode(path) && (isTest(path) || /^(?:tests|examples|bench|scripts\/surface)\//.test(path)))
    .filter(
      ({ path, text }) =>
        LAUNCHER.test(path) ||
        /\brunAgent\(/.test(text) ||
        (BUILDS_ENVIRONMENT.test(text) && MAY_START_AGENT.test(text)),
    );
  expect(launchers.length).toBeGreaterThan(10);
  expect(launchers.filter(({ text }) => !NARROWS.test(text)).map(({ path }) => path)).toEqual([]);
});
