import { hash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { encodeBase64url, encodeHex, utf8 } from '../bytes.ts';
import { limits } from '../limits.ts';
import { createHubKey, createHubRoot } from '../seal/hub-key.ts';
import { seededRandom } from '../testing/index.ts';
import { signAuditCheckpoint, verifyAuditCheckpoint } from './checkpoint.ts';
import { encodeExportHeader, type HostCheckpoint, verifyAuditExport } from './export.ts';
import { signAuditReset, verifyAuditReset } from './reset.ts';
import { GrowingTree, joinSubtrees, planConsistencyProof, verifyConsistency } from './tree.ts';
import { applyAuditReset, applyAuditVerdict, judgeAuditAnswer, readAuditAnswer, type Witness } from './witness.ts';

const random = seededRandom('audit');
const root = createHubRoot(random);
const otherRoot = createHubRoot(random);
const hubKey = createHubKey(random, root, 2);
const trust = { trustDomain: 'fleet.example', hubRoot: root.public, hubKeySerial: 2 };
const record = (seq: number, target = 'web') =>
  JSON.stringify({ seq, at: new Date(seq * 1_000), action: 'host.added', target: `${target}-${seq}` });
const log = Array.from({ length: 40 }, (_, at) => record(at + 1));
const forked = log.with(4, record(5, 'db'));

/** The definition in RFC 6962 §2.1, as a reference. */
function rootOf(leaves: readonly string[]): Uint8Array {
  if (leaves.length <= 1) return hash('sha256', leaves.map((leaf) => `\0${leaf}`).join(''), 'buffer');
  const k = 2 ** Math.ceil(Math.log2(leaves.length) - 1);
  return hash('sha256', Buffer.concat([Buffer.of(1), rootOf(leaves.slice(0, k)), rootOf(leaves.slice(k))]), 'buffer');
}

const headOf = (size: number, leaves = log) => ({ size, root: rootOf(leaves.slice(0, size)) });
const sign = (size: number, leaves = log) => signAuditCheckpoint(hubKey, trust.trustDomain, headOf(size, leaves));
const prove = (from: number, to: number, leaves = log) =>
  planConsistencyProof(from, to).map((group) =>
    joinSubtrees(group.map(({ end, level }) => rootOf(leaves.slice(end - 2 ** level, end)))),
  );

async function codeOf(act: () => unknown): Promise<string> {
  try {
    await act();
    return 'done';
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
}

describe('the tree', () => {
  it('has the root of RFC 6962 at every size', () => {
    const tree = new GrowingTree();
    for (const leaf of log) {
      expect(encodeHex(tree.root)).toBe(encodeHex(headOf(tree.size).root));
      tree.append(utf8(leaf));
    }
  });

  it('plans the proofs of the example in RFC 6962 §2.1.3', () => {
    const ends = (from: number) => planConsistencyProof(from, 7).map((group) => group.map(({ end }) => end).join('+'));
    expect([3, 4, 6].map(ends)).toEqual([['3', '4', '2', '6+7'], ['6+7'], ['6', '7', '4']]);
  });

  it('plans proofs for sizes above 32 bits', () => {
    expect(planConsistencyProof(2 ** 49 - 1, 2 ** 49)).toHaveLength(50);
  });

  it('accepts every proof, and none with a changed, missing or added hash', async () => {
    for (let to = 1; to <= 18; to += 1) {
      for (let from = 1; from <= to; from += 1) {
        const old = headOf(from);
        const next = headOf(to);
        const proof = prove(from, to);
        expect(verifyConsistency(old, next, proof)).toBe(next);
        const wrong = proof.flatMap((_, at) => [proof.with(at, random(32)), proof.toSpliced(at, 1)]);
        const attempts = [
          ...[...wrong, [...proof, next.root]].map((hashes) => () => verifyConsistency(old, next, hashes)),
          () => verifyConsistency({ ...old, root: random(32) }, next, proof),
          () => verifyConsistency(old, { ...next, root: random(32) }, proof),
        ];
        expect(new Set(await Promise.all(attempts.map(codeOf)))).toEqual(new Set(['audit_log_differs']));
      }
    }
  });
});

describe('an audit checkpoint', () => {
  const signed = sign(7);

  it('is a C2SP note, which may have signatures of others', () => {
    expect(signed.note).toMatch(
      /^fleet\.example\/rollcall-audit\n7\n\S{44}\n\n— fleet\.example\/rollcall-audit \S{92}\n$/,
    );
    const cosigned = { ...signed, note: `${signed.note}— witness.example AAAAAAAA\n` };
    expect(verifyAuditCheckpoint(cosigned, trust).size).toBe(7);
  });

  it('loses the lines that the hub key did not sign, because hosts store and log the note', () => {
    const padded = { ...signed, note: `${signed.note}— \u001b[2J AAAAAAAA\n` };
    expect(verifyAuditCheckpoint(padded, trust).signed).toEqual(signed);
  });

  it.each([
    ['another size', { ...signed, note: signed.note.replace('\n7\n', '\n8\n') }],
    ['no signature', { ...signed, note: signed.note.replace(/—.*\n/, '') }],
    ['another origin', signAuditCheckpoint(hubKey, 'other.example', headOf(7))],
    ['a replaced hub key', signAuditCheckpoint(createHubKey(random, root, 1), trust.trustDomain, headOf(7))],
    ['another hub', signAuditCheckpoint(createHubKey(random, otherRoot, 2), trust.trustDomain, headOf(7))],
    ['no object', 'note'],
  ])('is rejected with %s', async (_what, json) => {
    expect(await codeOf(() => verifyAuditCheckpoint(json, trust))).toBe('audit_checkpoint_invalid');
  });
});

describe('a host that has seen 10 records', () => {
  const witness: Witness = { kept: { ...headOf(10), seenAtMs: 1_000, signed: sign(10) } };
  const withProof = (leaves: string[]) => ({
    checkpoint: sign(20, leaves),
    proof: prove(10, 20, leaves).map(encodeBase64url),
  });
  const see = (before: Witness, json: Parameters<typeof readAuditAnswer>[0], isOverdue = false) => {
    const answer = readAuditAnswer(json, trust);
    return applyAuditVerdict(before, judgeAuditAnswer(before, answer), answer, { nowMs: 2_000, isOverdue });
  };

  it.each([
    ['the same log', { checkpoint: sign(10) }, 10, undefined, undefined],
    ['a longer log', withProof(log), 20, undefined, undefined],
    ['another log of that size', { checkpoint: sign(10, forked) }, 10, 'rewritten', 'rewritten'],
    ['a longer fork', withProof(forked), 10, 'rewritten', 'rewritten'],
    ['an empty proof', { checkpoint: sign(20), proof: [] }, 10, 'rewritten', 'rewritten'],
    ['a shorter log', { checkpoint: sign(9) }, 10, undefined, 'truncated'],
    ['no proof', { checkpoint: sign(20) }, 10, undefined, 'withheld'],
    ['a damaged proof', { checkpoint: sign(20), proof: [1] }, 10, undefined, 'withheld'],
    ['another origin', { checkpoint: signAuditCheckpoint(hubKey, 'x', headOf(10)) }, 10, undefined, 'withheld'],
    ['nothing', undefined, 10, undefined, 'withheld'],
  ])('is shown %s', (_what, json, size, atOnce, whenOverdue) => {
    const early = see(witness, json);
    const late = see(witness, json, true);
    expect([early.kept?.size, early.alarm?.reason, late.alarm?.reason]).toEqual([size, atOnce, whenOverdue]);
  });

  it('keeps the alarm and its evidence if the hub returns to the true log, unless only the proof was missing', () => {
    for (const checkpoint of [sign(10, forked), sign(9)]) {
      const alarmed = see(witness, { checkpoint }, true);
      expect(alarmed).toMatchObject({ kept: { signed: sign(10) }, alarm: { shown: checkpoint } });
      expect(see(alarmed, withProof(log))).toBe(alarmed);
    }
    expect(see(see(witness, undefined, true), withProof(log)).alarm).toBeUndefined();
  });

  it('follows a reset only from the hub root, only once, and not for what it saw later', async () => {
    const alarmed = see(witness, withProof(forked));
    const resetAt = (signedAtMs: number, by = root) => signAuditReset(by, { ...headOf(10, forked), signedAtMs });
    const apply = (before: Witness, reset: string) => applyAuditReset(before, readAuditAnswer({ reset }, trust).reset);
    expect(apply(alarmed, resetAt(5_000, otherRoot))).toBe(alarmed);
    expect(apply(alarmed, resetAt(999))).toBe(alarmed);
    expect(await codeOf(() => verifyAuditReset(resetAt(999).replace('.999.', '.5000.'), root.public))).toBe(
      'audit_reset_invalid',
    );
    const followed = see(apply(alarmed, resetAt(5_000)), withProof(forked));
    expect([followed.kept?.size, followed.alarm]).toEqual([20, undefined]);
    expect(apply(followed, resetAt(5_000))).toBe(followed);
  });
});

describe('an export', () => {
  const linesOf = (leaves: string[]) => [encodeExportHeader(sign(leaves.length, leaves), 0, []), ...leaves];
  const bytesOf = (lines: readonly string[]) => Buffer.from(lines.map((line) => `${line}\n`).join(''));
  const verify = (bytes: Uint8Array, hosts: HostCheckpoint[] = [], after = 0) =>
    codeOf(() => verifyAuditExport([bytes.subarray(0, 700), bytes.subarray(700)], { trust, after, hosts }));

  it.each(['utf8', 'utf16le'] as const)('verifies after Windows saved it in %s', async (encoding) => {
    const saved = (lines: readonly string[]) => Buffer.from(`\ufeff${lines.join('\r\n')}`, encoding);
    expect(await verify(saved(linesOf(log)))).toBe('done');
    expect(await verify(saved(linesOf(log).slice(0, -1)))).toBe('audit_export_invalid');
  });

  const rounds = process.env['ROLLCALL_SWEEP'] === 'all' ? 2_000 : 200;

  it('fails after random edits, deletions, reorderings and truncations', {
    timeout: 120_000,
  }, async () => {
    const lines = linesOf(log);
    const bytes = bytesOf(lines);
    const below = (bound: number) => Buffer.from(random(4)).readUInt32BE() % bound;
    // A careful attacker numbers the records again.
    const renumbered = (changed: string[]) =>
      bytesOf(below(2) === 0 ? changed : changed.map((line, at) => line.replace(/^\{"seq":\d+/, `{"seq":${at}`)));
    const changes = [
      (at = below(bytes.length)) => bytes.with(at, (bytes.readUInt8(at) + 1 + below(255)) % 256),
      (at = below(bytes.length)) => Buffer.concat([bytes.subarray(0, at), random(1), bytes.subarray(at)]),
      (at = below(lines.length)) => renumbered(lines.toSpliced(at, 1 + below(3))),
      (at = below(lines.length), to = (at + 1 + below(lines.length - 1)) % lines.length) =>
        renumbered(lines.toSpliced(at, 1).toSpliced(to, 0, lines[at] as string)),
      () => (below(2) === 0 ? bytes.subarray(0, below(bytes.length)) : bytesOf(lines.slice(0, below(lines.length)))),
    ];
    expect(await verify(bytes)).toBe('done');
    const codes = new Set<string>();
    for (let round = 0; round < rounds; round += 1) for (const change of changes) codes.add(await verify(change()));
    expect(codes).toEqual(new Set(['audit_export_invalid', 'audit_export_unrecognized', 'audit_checkpoint_invalid']));
  });

  it.each(['', 'text', 'text\n', '{"records":[]}\n'])('is told apart from the file %j', async (text) => {
    expect(await verify(Buffer.from(text))).toBe('audit_export_unrecognized');
  });

  it('that the hub signed again fails only against the audit checkpoint of a host', async () => {
    const hosts = [40, 10, 10].map((size) => ({ host: 'web-1', ...headOf(size) }));
    expect(await verify(bytesOf(linesOf(log)), hosts)).toBe('done');
    for (const leaves of [forked, log.slice(0, 39)]) {
      expect(await verify(bytesOf(linesOf(leaves)))).toBe('done');
      expect(await verify(bytesOf(linesOf(leaves)), hosts)).toBe('audit_log_differs');
    }
  });

  it('shows that the hub kept showing a host an old log', async () => {
    const checkedAt = (ms: number) => [{ host: 'web-1', ...headOf(10), checkedAtMs: 11_000 + ms }];
    expect(await verify(bytesOf(linesOf(log)), checkedAt(limits.auditHiddenMs))).toBe('done');
    expect(await verify(bytesOf(linesOf(log)), checkedAt(limits.auditHiddenMs + 1))).toBe('audit_log_differs');
  });

  it('may omit its first records only if the reader expects that', async () => {
    const bytes = bytesOf([encodeExportHeader(sign(40), 8, [encodeBase64url(headOf(8).root)]), ...log.slice(8)]);
    expect(await verify(bytes, [{ host: 'web-1', ...headOf(8) }], 8)).toBe('done');
    expect(await verify(bytes, [{ host: 'web-1', ...headOf(7) }], 8)).toBe('audit_export_invalid');
    expect(await verify(bytes)).toBe('audit_export_invalid');
  });
});
