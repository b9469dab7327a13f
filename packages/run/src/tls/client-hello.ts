/**
 * Parses a TLS ClientHello (RFC 8446, section 4.1.2) into an "offer": the server name, protocols, TLS versions, ciphers
 * and groups that the caller proposes. A front (the proxy that receives a server's connections) repeats the offer to a
 * server that terminates TLS itself. The input is untrusted, because anyone can connect.
 */
import { isIP } from 'node:net';
import { CIPHERS, GROUPS, type Offer, VERSIONS } from './offer.ts';

/**
 * The caller's offer, or why there is none. `incomplete`: more bytes are needed. `plain`: the caller does not speak
 * TLS. `unusable`: the ClientHello is malformed or too large, or contains no known TLS version or cipher.
 */
export type Hello = Offer | 'incomplete' | 'plain' | 'unusable';

const HANDSHAKE_RECORD = 22;
const CLIENT_HELLO = 1;
const RECORD_HEAD_BYTES = 5;
const MESSAGE_HEAD_BYTES = 4;
const RANDOM_BYTES = 32;
const MAX_BYTES = 32_768;
const MAX_RECORDS = 128;
const TLS_1_0 = 0x0301;
const TLS_1_2 = 0x0303;
const EXTENSION = { name: 0, groups: 10, protocols: 16, versions: 43 } as const;

/**
 * Parses all bytes that a caller has sent so far. An offer omits the values that Rollcall does not know. Never throws.
 */
export function readHello(bytes: Buffer): Hello {
  if (bytes.length > 0 && bytes[0] !== HANDSHAKE_RECORD) return 'plain';
  let message = Buffer.alloc(0);
  for (let at = 0, records = 0; records < MAX_RECORDS; records += 1) {
    const start = at + RECORD_HEAD_BYTES;
    if (bytes.length < start) return 'incomplete';
    const end = start + bytes.readUInt16BE(at + 3);
    if (bytes[at] !== HANDSHAKE_RECORD || end > MAX_BYTES) return 'unusable';
    if (bytes.length < end) return 'incomplete';
    message = Buffer.concat([message, bytes.subarray(start, end)]);
    if (message.length >= MESSAGE_HEAD_BYTES && message.length >= MESSAGE_HEAD_BYTES + message.readUIntBE(1, 3))
      return readMessage(new Reader(message));
    at = end;
  }
  return 'unusable';
}

function readMessage(message: Reader): Offer | 'unusable' {
  try {
    return (message.number(1) === CLIENT_HELLO && readOffer(message.vector(3))) || 'unusable';
  } catch {
    return 'unusable';
  }
}

function readOffer(body: Reader): Offer | undefined {
  const legacyVersion = Math.min(body.number(2), TLS_1_2);
  body.take(RANDOM_BYTES);
  body.vector(1); // Skips the session id.
  const suites = body.vector(2);
  body.vector(1); // Skips the compression methods.
  const extensions = new Map(body.isEmpty ? [] : body.vector(2).list((one) => [one.number(2), one.vector(2)] as const));
  const listed = extensions.get(EXTENSION.versions)?.vector(1).numbers();
  const versions = VERSIONS.filter((_, at) => listed?.includes(TLS_1_0 + at) ?? TLS_1_0 + at <= legacyVersion);
  const minVersion = versions[0];
  const maxVersion = versions.at(-1);
  const ciphers = namesOf(suites.numbers(), CIPHERS);
  if (minVersion === undefined || maxVersion === undefined || ciphers.length === 0) return undefined;
  const groups = namesOf(extensions.get(EXTENSION.groups)?.vector(2).numbers() ?? [], GROUPS);
  const names = extensions.get(EXTENSION.name)?.vector(2);
  const protocols = extensions.get(EXTENSION.protocols)?.vector(2);
  const name = names?.number(1) === 0 ? names.vector(2).text() : undefined;
  if (name !== undefined && !/^[!-~]{1,255}$/.test(name)) return undefined;
  return {
    // Some clients send an IP address as the server name, which Node refuses to repeat.
    name: name === undefined || isIP(name) !== 0 ? undefined : name,
    // Drop the reserved values that browsers add, which change with each connection (RFC 8701).
    protocols: protocols?.list((one) => one.vector(1).text()).filter((one) => /^[a-z][!-~]*$/i.test(one)) ?? [],
    minVersion,
    maxVersion,
    ciphers,
    ...(groups.length > 0 && { groups }),
  };
}

function namesOf(numbers: readonly number[], table: ReadonlyMap<number, string>): string[] {
  return [...new Set(numbers.flatMap((number) => table.get(number) ?? []))];
}

/** Reads TLS structures from a buffer in sequence. Each method throws if too few bytes remain. */
class Reader {
  #rest: Buffer;

  constructor(bytes: Buffer) {
    this.#rest = bytes;
  }

  get isEmpty(): boolean {
    return this.#rest.length === 0;
  }

  take(length: number): Buffer {
    if (length > this.#rest.length) throw new RangeError('the message ends too early');
    const taken = this.#rest.subarray(0, length);
    this.#rest = this.#rest.subarray(length);
    return taken;
  }

  number(bytes: number): number {
    return this.take(bytes).readUIntBE(0, bytes);
  }

  /** Reads a length field of `lengthBytes` bytes, and returns a reader for the content that follows it. */
  vector(lengthBytes: number): Reader {
    return new Reader(this.take(this.number(lengthBytes)));
  }

  list<Item>(read: (reader: Reader) => Item): Item[] {
    const items: Item[] = [];
    while (!this.isEmpty) items.push(read(this));
    return items;
  }

  numbers(): number[] {
    return this.list(() => this.number(2));
  }

  text(): string {
    return this.take(this.#rest.length).toString('latin1');
  }
}
