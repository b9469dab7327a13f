/** One host's connection. Like an agent, it leaves out the report only after the hub has confirmed its digest. */
import { connect, type TLSSocket } from 'node:tls';
import { REPORT_HEADER } from '@rollcall/protocol';
import { FIRST_SEQ } from '../heartbeat/first-seq.ts';

const REPORT = `${REPORT_HEADER}: ${'a'.repeat(43)}`;

export interface Bytes {
  readonly sent: number;
  readonly received: number;
}

export class Connection {
  readonly #socket: TLSSocket;
  readonly #chunks: AsyncIterator<string, undefined>;
  readonly #request: string;
  readonly #head: string;
  #seq = FIRST_SEQ;
  #isConfirmed = false;

  constructor(port: number, request: string) {
    this.#socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }).setNoDelay().setEncoding('latin1');
    this.#chunks = this.#socket[Symbol.asyncIterator]();
    this.#request = request.replace('\r\n', `\r\n${REPORT}\r\n`);
    this.#head = request.replace(/content-length:.*/s, `content-length: 0\r\n${REPORT}`);
  }

  async heartbeat(): Promise<Bytes> {
    this.#seq += 1;
    const sentAt = new Date().toISOString();
    const request = this.#isConfirmed
      ? `${this.#head} ${this.#seq} ${sentAt}\r\n\r\n`
      : this.#request.replace(`"seq":${FIRST_SEQ}`, `"seq":${this.#seq}`).replace(/(?<="sentAt":")[^"]+/, sentAt);
    this.#socket.write(request, 'latin1');
    const response = await this.#read();
    if (!response.includes('"deliveries":[]')) throw new Error(`Unexpected response: ${response.slice(0, 400)}`);
    this.#isConfirmed ||= response.includes(REPORT);
    return { sent: request.length, received: response.length };
  }

  close(): void {
    this.#socket.destroy();
  }

  async #read(): Promise<string> {
    for (let text = ''; ; ) {
      const { value } = await this.#chunks.next();
      if (value === undefined) throw new Error('The hub closed a connection.');
      // A wake-up is an empty line before the response.
      text = (text + value).trimStart();
      const head = /\r\ncontent-length: (\d+).*?\r\n\r\n/is.exec(text);
      if (head !== null && text.length >= head.index + head[0].length + Number(head[1])) return text;
    }
  }
}
