/** `rollcall audit verify` on an export of a million records, through the real command. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encodeExportHeader, GrowingTree, signAuditCheckpoint } from '@rollcall/core/audit';
import { encodeHubRootFile } from '@rollcall/core/keys';
import { createHubKey, createHubRoot } from '@rollcall/core/seal';
import { atMost, type BenchResult, figure } from './measure.ts';

const RECORDS = 1_000_000;
const BATCH = 10_000;
const COMMAND = join(import.meta.dirname, '../../packages/cli/bin/rollcall.js');
/** Makes the command report its own use of resources. */
const REPORT_USAGE = 'data:text/javascript,process.on("exit",()=>console.log(JSON.stringify(process.resourceUsage())))';

export async function benchAudit(): Promise<BenchResult[]> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  try {
    writeExport(dir);
    const args = [
      '--import',
      REPORT_USAGE,
      COMMAND,
      'audit',
      'verify',
      'audit.jsonl',
      '--hub-root-file',
      'hub-root.json',
    ];
    const startedAt = performance.now();
    // On Linux, a child inherits the peak memory of its parent. The shell in between keeps that of the runner out.
    const printed = execFileSync('sh', ['-c', '"$@"; exit', 'sh', process.execPath, ...args], {
      cwd: dir,
      encoding: 'utf8',
    });
    const seconds = (performance.now() - startedAt) / 1_000;
    const usage = JSON.parse(printed.trimEnd().split('\n').at(-1) ?? '') as NodeJS.ResourceUsage;
    return [
      atMost('audit.verify_million', seconds, 's', 15),
      figure('audit.verify_million_cpu', (usage.userCPUTime + usage.systemCPUTime) / 1e6, 's of CPU'),
      // The export has 310 MB, so a command that holds it in memory misses this.
      atMost('audit.verify_memory', usage.maxRSS / 1_000, 'MB resident', 200),
      figure('audit.export_size', statSync(join(dir, 'audit.jsonl')).size / 1e6, 'MB'),
    ];
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

function writeExport(dir: string): void {
  const root = createHubRoot(randomBytes);
  const trust = { trustDomain: 'bench', root: root.public, spki: [randomBytes(32)], hubs: ['https://hub'] };
  writeFileSync(join(dir, 'hub-root.json'), encodeHubRootFile(trust));
  const tree = new GrowingTree();
  for (let seq = 1; seq <= RECORDS; seq += 1) tree.append(Buffer.from(recordOf(seq)));
  const checkpoint = signAuditCheckpoint(createHubKey(randomBytes, root, 1), trust.trustDomain, tree);
  const file = join(dir, 'audit.jsonl');
  writeFileSync(file, `${encodeExportHeader(checkpoint, 0, [])}\n`);
  for (let first = 1; first <= RECORDS; first += BATCH) {
    appendFileSync(file, Array.from({ length: BATCH }, (_, at) => `${recordOf(first + at)}\n`).join(''));
  }
}

function recordOf(seq: number): string {
  const host = `worker-eu1-${seq % 100_000}`;
  const actor = { id: host, kind: 'host', authMethod: 'host-token', verified: true };
  const details = { fingerprint: String(seq).padStart(64, '0'), incarnation: 1 };
  return JSON.stringify({ seq, at: new Date(seq), actor, action: 'pin.set', target: host, outcome: 'done', details });
}
