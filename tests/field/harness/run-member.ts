/** Runs one member, and prints its table. `main.ts` starts this in an empty network namespace. */
import { networkInterfaces } from 'node:os';
import { buildReleasedDeb } from '../../e2e/package/released-deb.ts';
import { members, unaidedMembers } from '../members.ts';
import { releasedMembers } from '../released/members.ts';
import { catchInterrupts } from './launch.ts';
import { listRotatedSecrets, type RotatedSecret, reportsOf, saveResults } from './results.ts';
import { type Row, startSite } from './site.ts';

const [name = '', size, image = '', deb = '', dir = ''] = process.argv.slice(2);
const member = members.get(name) ?? unaidedMembers.get(name) ?? releasedMembers.get(name);
if (member === undefined || Object.keys(networkInterfaces()).length > 0) throw new Error('Run `npm run field`.');

const logs = reportsOf(name);
const rows: Row[] = [];
let secrets: RotatedSecret[] = [];
const say = (text: string): void => console.log(`${name}: ${Math.round(performance.now() / 1_000)} s: ${text}`);
const report = (...more: readonly Row[]): void => void rows.push(...more);

try {
  await using cleanup = new AsyncDisposableStack();
  const earlierDeb = member.upgradesFrom && (await buildReleasedDeb(member.upgradesFrom));
  const plan = { ...member, image, deb, earlierDeb, dir, logs, say, report, signal: catchInterrupts() };
  const site = await startSite(plan, cleanup);
  await member.run(site, size === 'short');
  secrets = await listRotatedSecrets(site);
} catch (error) {
  say(String(error));
  report({ measure: 'The run', result: 'ended early', bound: 'complete', isMet: false });
}
saveResults(name, { isShort: size === 'short', rows, secrets });

const width = (column: 'measure' | 'result'): number => Math.max(...rows.map((row) => row[column].length));
say(`finished, with the journals in ${logs}\n`);
for (const { measure, result, bound = '', isMet } of rows) {
  const mark = isMet === undefined ? '    ' : isMet ? 'ok  ' : 'MISS';
  console.log(`${mark}  ${measure.padEnd(width('measure'))}  ${result.padEnd(width('result'))}  ${bound}`.trimEnd());
}
// After a failure, requests may still be waiting.
process.exit(rows.length > 0 && rows.every(({ isMet }) => isMet !== false) ? 0 : 1);
