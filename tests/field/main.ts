/** What `npm run field` runs. `docs/contributing/field.md` describes it. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { type Disk, prepareImage } from './harness/image.ts';
import { buildDeb, canLaunch, catchInterrupts, launch, NEEDS } from './harness/launch.ts';
import { readHeading } from './harness/recipe.ts';
import { readResults } from './harness/results.ts';
import { TABLE_PAGE, updateTable } from './harness/table.ts';
import { members, unaidedMembers } from './members.ts';
import { releasedMembers } from './released/members.ts';

const known = new Map([...members, ...unaidedMembers, ...releasedMembers]);
const USAGE = `Usage: npm run field -- [--short] [--deb FILE] [--table | --table-only] [${[...known.keys()].join('|')}]...`;

const { values, positionals } = readArguments();
if (!positionals.every((name) => known.has(name))) refuse(USAGE);
const isChosen = (name: string): boolean => (positionals.length === 0 ? members.has(name) : positionals.includes(name));
if (!values['table-only']) await runMembers();
if (values.table || values['table-only']) writeTable();

async function runMembers(): Promise<void> {
  if (!canLaunch) refuse(`The field suite ${NEEDS}. On Debian 12, run .ci/install-tools.`);
  const signal = catchInterrupts();
  const scratch = mkdtempSync(join(tmpdir(), 'rollcall-field-'));
  try {
    if (values.deb === undefined) console.log('building the Debian package');
    const deb = resolve(values.deb ?? (await buildDeb(scratch)));
    for (const [name, member] of known) {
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

function writeTable(): void {
  const programs = [...members].map(([name, { recipe = name }]) => ({
    heading: readHeading(recipe),
    results: isChosen(name) ? readResults(name) : undefined,
  }));
  writeFileSync(TABLE_PAGE, updateTable(readFileSync(TABLE_PAGE, 'utf8'), programs));
  console.log(
    `updated ${programs.filter(({ results }) => results).length} of ${programs.length} rows in ${TABLE_PAGE}`,
  );
}

function readArguments() {
  const flag = { type: 'boolean' } as const;
  try {
    return parseArgs({
      allowPositionals: true,
      options: { short: flag, table: flag, 'table-only': flag, deb: { type: 'string' } },
    });
  } catch {
    return refuse(USAGE);
  }
}

function refuse(message: string): never {
  console.error(message);
  process.exit(2);
}
