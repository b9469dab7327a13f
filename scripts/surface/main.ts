/** `npm run surface -- record VERSION` writes the records that a release still lacks, from the release's own code. */
import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { buildRelease, releases } from '../../tests/e2e/harness/previous-release.ts';
import { readContracts } from './read-contracts.ts';
import { languages, readLibrary } from './read-libraries.ts';
import { readSurface } from './read-surface.ts';
import { hasRecord, type Part, parts, scriptOf, writeRecord } from './records.ts';
import { runScript } from './run-script.ts';
import type { Surface } from './shape.ts';

const [verb, version] = process.argv.slice(2);
const release = releases.find(({ name }) => name === version);
if (verb !== 'record' || release === undefined) {
  process.stderr.write(`Usage: npm run surface -- record ${releases.map(({ name }) => name).join('|')}\n`);
  process.exit(2);
}
// Node does not run TypeScript below node_modules, where the tests keep their builds.
const builds = join(import.meta.dirname, '../../dist/releases');
const main = await buildRelease(release.commit, builds);
const root = realpathSync(join(builds, release.commit));
const readers: Readonly<Record<Part, () => Promise<Surface>>> = {
  declared: () => readSurface(root),
  contracts: () => readContracts(root),
  libraries: async () => Object.assign({}, ...languages.map((language) => readLibrary(root, language))),
  observed: () => runScript(scriptOf(release.name), main),
};
for (const part of parts) {
  const exists = hasRecord(release.name, part);
  if (!exists) writeRecord(release.name, part, await readers[part]());
  process.stdout.write(`${release.name}.${part}.jsonl: ${exists ? 'kept' : 'written'}\n`);
}
