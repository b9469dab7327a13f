/** What `npm run field` runs. `docs/contributing/field.md` describes it. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { type Disk, prepareImage } from './harness/image.ts';
import { buildDeb, canLaunch, catchInterrupts, launch, NEEDS } from './harness/launch.ts';
import { members } from './members.ts';

const USAGE = `Usage: npm run field -- [--short] [--deb FILE] [${[...members.keys()].join('|')}]...`;

const { values, positionals } = readArguments();
if (!positionals.every((name) => members.has(name))) refuse(USAGE);
const isChosen = (name: string): boolean => positionals.length === 0 || positionals.includes(name);
await runMembers();

async function runMembers(): Promise<void> {
  if (!canLaunch) refuse(`The field suite ${NEEDS}. On Debian 12, run .ci/install-tools.`);
  const signal = catchInterrupts();
  const scratch = mkdtempSync(join(tmpdir(), 'rollcall-field-'));
  try {
    if (values.deb === undefined) console.log('building the Debian package');
    const deb = resolve(values.deb ?? (await buildDeb(scratch)));
    for (const [name, member] of members) {
      if (!isChosen(name)) continue;
      const disk: Disk = values.short && member.isShortWithoutConda ? { packages: member.packages } : member;
      console.log(`${name}: preparing a disk with ${[...disk.packages, ...(disk.condaPackages ?? [])].join(', ')}`);
      const args = [name, values.short ? 'short' : 'whole', await prepareImage(disk), deb, join(scratch, name)];
      if (!(await launch(join(import.meta.dirname, 'harness/run-member.ts'), args, signal))) process.exitCode = 1;
    }
  } finally {
    rmSync(scratch, { recursive: true });
  }
}

function readArguments() {
  try {
    return parseArgs({ allowPositionals: true, options: { short: { type: 'boolean' }, deb: { type: 'string' } } });
  } catch {
    return refuse(USAGE);
  }
}

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}
