/** Judges what has changed for a program's callers since it moved to loopback. */

export interface Question {
  /** If it is one of this host's addresses, the connection also comes from it. */
  readonly host: string;
  readonly port: number;
  readonly path: string;
  /** The request goes over TLS, without a server name, and accepts any certificate. */
  readonly isTls?: boolean;
  /** Only a server that has answered in HTTP gets them. */
  readonly headers?: Readonly<Record<string, string>>;
}

/** `silent` also stands for a connection that failed. `closed` was accepted, and ended without a byte. */
export type Answer =
  | { readonly kind: 'silent' | 'closed' }
  | { readonly kind: 'http'; readonly status: number }
  | { readonly kind: 'bytes'; readonly mark: string };

export interface UnitSockets {
  /** Its listeners at the ports that were asked for. */
  readonly tcp: readonly { readonly address: string; readonly port: number }[];
  /** Sockets without a peer. `address` is only for comparing. */
  readonly udp: readonly { readonly address: string; readonly port: number }[];
  /** An abstract name begins with @. */
  readonly unix: readonly string[];
}

/** They hold MySQL's type of packet, and none of what differs for each connection. */
const BINARY_MARK_BYTES = 5;
/** A program may derive a UDP port from its TCP port. One further away is its own setting, or random. */
const NEAR_PORTS = 10;

/** A greeting may have a time or a process id, so only its first word counts, such as `-DENIED`, `220` or `* OK`. */
export function readAnswer(bytes: Buffer): Answer {
  const text = bytes.toString('latin1');
  const status = /^HTTP\/1\.[01] (\d{3})/.exec(text)?.[1];
  if (status !== undefined) return { kind: 'http', status: Number(status) };
  const word = /^\W{0,2}(?:[a-z]{2,}|\d{3})/i.exec(text)?.[0];
  return { kind: 'bytes', mark: word ?? bytes.toString('hex', 0, BINARY_MARK_BYTES) };
}

export function mayBeRefusal(answer: Answer): boolean {
  return answer.kind === 'http' ? answer.status >= 300 && answer.status < 500 : answer.kind !== 'silent';
}

/** `unclear`: the program may not be ready yet. `before` must satisfy `mayBeRefusal`. */
export function compareAnswers(before: Answer, after: Answer): 'opened' | 'kept' | 'unclear' {
  switch (after.kind) {
    case 'http': {
      const { status } = after;
      if (status >= 500) return 'unclear';
      if (status === 400 || status === 401 || status === 403 || status === 429) return 'kept';
      // After an outright refusal, even 404 shows that the caller has passed the check of its address.
      const wasRefused = before.kind !== 'http' || before.status === 401 || before.status === 403;
      return wasRefused || status < 300 || (status < 400 && before.status >= 400) ? 'opened' : 'kept';
    }
    case 'bytes':
      return before.kind === 'http' || (before.kind === 'bytes' && before.mark === after.mark) ? 'kept' : 'opened';
    default:
      return 'unclear';
  }
}

/** It never repeats the program's bytes, which could have a secret. */
export function describeOpening(before: Answer, after: Answer): string {
  if (before.kind === 'bytes') return 'another kind of answer than before';
  const now = after.kind === 'http' ? `status ${after.status}` : 'an answer';
  return `${now} instead of ${before.kind === 'http' ? `status ${before.status}` : 'a closed connection'}`;
}

/** Names the sockets that depended on one of `ports`, and are gone. */
export function listLostSockets(before: UnitSockets, after: UnitSockets, ports: readonly number[]): string[] {
  const udp = before.udp.filter(
    ({ address, port }) =>
      ports.some((moved) => Math.abs(moved - port) <= NEAR_PORTS) &&
      !after.udp.some((one) => one.port === port && one.address === address),
  );
  const unix = before.unix.filter(
    (path) => path.match(/\d+/g)?.some((digits) => ports.includes(Number(digits))) && !after.unix.includes(path),
  );
  return [...new Set([...udp.map(({ port }) => `UDP port ${port}`), ...unix])];
}
