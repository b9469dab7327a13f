import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encodeExportHeader, GrowingTree, signAuditCheckpoint } from '@rollcall/core/audit';
import { utf8 } from '@rollcall/core/bytes';
import { encodeHubRootFile } from '@rollcall/core/keys';
import { createHubKey, createHubRoot } from '@rollcall/core/seal';
import { seededRandom } from '@rollcall/core/testing';
import { expect, it, onTestFinished } from 'vitest';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

const random = seededRandom('audit verify');
const root = createHubRoot(random);
const hubKey = createHubKey(random, root, 1);
const trust = { trustDomain: 'fleet.example', root: root.public, spki: [random(32)], hubs: ['https://hub.example'] };
const records = [1, 2].map((seq) => JSON.stringify({ seq, at: at(seq * 60) }));

function sign(size: number) {
  const tree = new GrowingTree();
  for (const record of records.slice(0, size)) tree.append(utf8(record));
  return signAuditCheckpoint(hubKey, trust.trustDomain, tree);
}

it.each([
  ['a healthy host', 0, {}, ''],
  ['a host whose clock is two hours ahead', 7_200_000, { checkedAt: at(7_290) }, ''],
  ['a host that was shown an old log for two hours', 0, { checkedAt: at(7_290) }, 'audit_log_differs'],
  ['a host that was also shown another log', 0, { alarm: { reason: 'rewritten' } }, 'audit_log_rewritten'],
])('verifies an export against %s', async (_what, skewMs, changes, code) => {
  const { exit, stderr } = await verify({ skewMs, changes });
  expect([exit, stderr.split(':')[0]]).toEqual([code === '' ? 0 : 1, code]);
  expect(stderr).not.toContain('again');
});

it('advises saving the host status before the export, and fails if the status is newer', async () => {
  const alone = await verify({ statusFiles: [] });
  expect(alone.stdout.replaceAll(/\s+/g, ' ')).toMatch(/first save .*agent status.* Then export again/);
  const changes = { checkpoint: sign(2) };
  const { exit, stderr } = await verify({ size: 1, changes });
  expect(exit).toBe(1);
  expect(stderr.replaceAll(/\s+/g, ' ')).toMatch(/^audit_log_differs.*export` again.*same status files.*compromised/);
  expect((await verify({ changes })).exit).toBe(0);
});

function verify({ size = 2, skewMs = 0, changes = {}, statusFiles = ['/status'] }): ReturnType<typeof transcript> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-audit-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, 'audit.jsonl');
  writeFileSync(file, `${[encodeExportHeader(sign(size), 0, []), ...records.slice(0, size)].join('\n')}\n`);
  const audit = { checkpoint: sign(1), checkedAt: at(90), alarm: null, ...changes };
  const files = {
    '/root': { text: encodeHubRootFile(trust) },
    '/status': { text: JSON.stringify({ host: 'web-1', skewMs, audit }) },
  };
  return transcript(['audit', 'verify', file, ...statusFiles, '--hub-root-file', '/root'], { files });
}
