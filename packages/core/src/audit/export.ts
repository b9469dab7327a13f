/**
 * Encodes and verifies exports of the hub's audit log, for `rollcall audit export` and `rollcall audit verify`.
 * The log's records are the leaves of a Merkle tree. An export is a header line with an "audit checkpoint" (the hub's
 * signature over the tree's size and root hash), followed by one line per record. Verification rebuilds the tree and
 * compares it with that checkpoint, and with the checkpoints that hosts received earlier, which exposes a hub that has
 * rewritten its log.
 */

import { encodeBase64url, equalBytes, utf8 } from '../bytes.ts';
import * as decode from '../decode.ts';
import { RollcallError } from '../errors.ts';
import { parseJson } from '../json.ts';
import { SHA256_BYTES } from '../keys/sha256.ts';
import { limits } from '../limits.ts';
import { readLines } from '../text.ts';
import { withErrorCode } from '../with-error-code.ts';
import {
  type AuditCheckpoint,
  type AuditTrust,
  type SignedAuditCheckpoint,
  verifyAuditCheckpoint,
} from './checkpoint.ts';
import { GrowingTree, type TreeHead } from './tree.ts';

/** The size and root hash of the audit log, as a host last received them from the hub. */
export interface HostCheckpoint extends TreeHead {
  readonly host: string;
  /** When the hub last told the host that this is the whole log, by the hub's clock. */
  readonly checkedAtMs?: number | undefined;
}

export interface ExpectedExport {
  readonly trust: AuditTrust;
  /** The number of records that the export must omit at its start. */
  readonly after: number;
  readonly hosts: readonly HostCheckpoint[];
  /** The archives that precede the export, oldest first. `after` then applies to the first of them. */
  readonly archives?: readonly Chunks[];
  /** Called with each record in order. No record is verified until `verifyAuditExport` has resolved. */
  readonly onRecord?: (line: Uint8Array) => void;
}

type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

const CLOSING_BRACE = 0x7d;

/**
 * Returns the first line of an export. `subtrees` are the hashes that cover the first `after` records, which the export
 * omits.
 */
export function encodeExportHeader(
  { note, hubKey: { kid, public: key, serial, rootSig } }: SignedAuditCheckpoint,
  after: number,
  subtrees: readonly string[],
): string {
  return JSON.stringify({ v: 1, checkpoint: { note, hubKey: { kid, public: key, serial, rootSig } }, after, subtrees });
}

/**
 * Verifies the export and any archives before it, and returns the export's audit checkpoint. Reads each once, in
 * constant memory.
 * Throws `audit_export_unrecognized` if the input is not an export, `audit_export_invalid` if records are missing or
 * changed, and `audit_log_differs` if the log contradicts a host's checkpoint. Also throws if the hub's signature is
 * invalid.
 */
export async function verifyAuditExport(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  expected: ExpectedExport,
): Promise<AuditCheckpoint> {
  // An archive may have been signed with an earlier hub key, so any serial is allowed. That is safe because the
  // export's signature covers the archive's records too.
  const ofArchive = { ...expected, trust: { ...expected.trust, hubKeySerial: 0 } };
  let previous: RecordReader | undefined;
  for (const archive of expected.archives ?? []) previous = await readPart(archive, ofArchive, previous);
  return (await readPart(chunks, expected, previous)).end();
}

/**
 * Returns how many records the export omits at its start, according to its unverified header. Throws
 * `audit_export_unrecognized` if there is no valid header.
 */
export async function readExportStart(chunks: Chunks): Promise<number> {
  for await (const lines of readLines(chunks, limits.auditLineBytes)) {
    const header = lines.find(({ length }) => length > 0);
    if (header !== undefined) return withErrorCode('audit_export_unrecognized', () => parseHeader(header)).tree.size;
  }
  throw new RollcallError('audit_export_unrecognized');
}

/**
 * Reads one archive or export, and checks it against its own checkpoint. `previous` is the reader of the file before
 * it.
 */
async function readPart(chunks: Chunks, expected: ExpectedExport, previous?: RecordReader): Promise<RecordReader> {
  let reader: RecordReader | undefined;
  try {
    for await (const lines of readLines(chunks, limits.auditLineBytes)) {
      for (const line of lines.filter(({ length }) => length > 0)) {
        if (reader === undefined) reader = new RecordReader(line, expected, previous);
        else {
          reader.read(line);
          expected.onRecord?.(line);
        }
      }
    }
  } catch (error) {
    if ((error as { readonly code?: string }).code !== 'EFBIG') throw error;
    if (reader !== undefined) throw invalid('a line is too long');
  }
  if (reader === undefined) throw new RollcallError('audit_export_unrecognized');
  reader.assertSigned();
  return reader;
}

/**
 * Rebuilds the Merkle tree from the lines of one file, and compares it with each host's checkpoint on reaching that
 * size.
 */
class RecordReader {
  readonly #checkpoint: AuditCheckpoint;
  readonly #tree: GrowingTree;
  /** The hosts' checkpoints that have not been compared yet, with the smallest size last. */
  readonly #hosts: HostCheckpoint[];

  constructor(header: Uint8Array, { trust, after, hosts }: ExpectedExport, previous?: RecordReader) {
    const { signed, tree } = withErrorCode('audit_export_unrecognized', () => parseHeader(header));
    this.#checkpoint = verifyAuditCheckpoint(signed, trust);
    const canonical = encodeExportHeader(this.#checkpoint.signed, tree.size, tree.subtrees.map(encodeBase64url));
    if (!equalBytes(header, utf8(canonical))) throw invalid('the first line was changed');
    this.#tree = tree;
    this.#hosts = previous === undefined ? hosts.toSorted((a, b) => b.size - a.size) : previous.#hosts;
    if (previous !== undefined) {
      const { size, root } = previous.#tree;
      if (tree.size !== size)
        throw invalid(`an archive ends with record ${size}, but the next file starts after ${tree.size}`);
      if (!equalBytes(tree.root, root)) throw invalid(`the archive up to record ${size} belongs to another log`);
      return;
    }
    if (tree.size !== after) {
      const reason = `the export starts after record ${tree.size}, but --after is ${after}`;
      const hint =
        'Pass every archive to --archive, oldest first. Use --after only for records that you left out yourself. If nobody archived the missing records, treat the hub as compromised.';
      throw new RollcallError('audit_export_invalid', { reason, hint });
    }
    const early = hosts.find(({ size }) => size < after);
    if (early !== undefined) throw invalid(`the export starts after the audit checkpoint of ${early.host}`);
  }

  /** Adds the next record to the tree. Throws if it is out of order or incomplete, or if the log contradicts a host. */
  read(line: Buffer): void {
    const seq = this.#tree.size + 1;
    const start = `{"seq":${seq},`;
    if (line.toString('latin1', 0, start.length) !== start) throw invalid(`record ${seq} is missing or out of order`);
    if (line.at(-1) !== CLOSING_BRACE) throw invalid(`record ${seq} is incomplete, or has text after it`);
    this.#compareHosts(line);
    this.#tree.append(line);
  }

  /** Throws `audit_export_invalid` unless the records read are exactly those that the hub signed. */
  assertSigned(): void {
    const { size, root } = this.#checkpoint;
    if (this.#tree.size !== size) throw invalid(`it ends with record ${this.#tree.size}, but the hub signed ${size}`);
    if (!equalBytes(this.#tree.root, root)) throw invalid('a record was changed');
  }

  /**
   * Compares the remaining hosts and returns the checkpoint. Throws `audit_log_differs` if a host has seen a different
   * or longer log.
   */
  end(): AuditCheckpoint {
    const { size } = this.#checkpoint;
    this.#compareHosts();
    const [ahead] = this.#hosts;
    if (ahead === undefined) return this.#checkpoint;
    const hint =
      'The export must be newer than the status of each host. Run `rollcall audit export` again, and verify it with the same status files. If that fails too and no restore explains it, keep the files and treat the hub as compromised.';
    throw differs(ahead, `the export has only ${size} records`, { hint });
  }

  #compareHosts(nextRecord?: Buffer): void {
    while (this.#hosts.at(-1)?.size === this.#tree.size) {
      const host = this.#hosts.pop() as HostCheckpoint;
      if (!equalBytes(host.root, this.#tree.root))
        throw differs(host, 'the records differ from those that the host saw');
      // Detect records that existed long before the hub told the host that the log ended here. Otherwise a hub could
      // show hosts the same old log forever, and remain free to rewrite everything after it.
      const nextAtMs = Date.parse(/"at":"([^"]+)"/.exec(String(nextRecord))?.[1] ?? '');
      if (nextAtMs + limits.auditHiddenMs < (host.checkedAtMs ?? 0)) {
        throw differs(host, 'the hub hid later records from the host');
      }
    }
  }
}

const exportHeader = decode.object({
  subtrees: decode.list(decode.bytes(SHA256_BYTES), limits.auditProofHashes),
  after: decode.integer(0),
  checkpoint: decode.unchecked,
});

function parseHeader(line: Uint8Array) {
  const { checkpoint, after, subtrees } = exportHeader(parseJson(line), 'header');
  return { signed: checkpoint, tree: new GrowingTree(after, subtrees) };
}

function invalid(reason: string): RollcallError {
  return new RollcallError('audit_export_invalid', { reason });
}

function differs({ host, size }: HostCheckpoint, reason: string, advice?: { readonly hint: string }): RollcallError {
  return new RollcallError('audit_log_differs', { host, records: size, reason, ...advice });
}
