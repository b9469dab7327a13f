/** The trace of a run: a hash of all events to compare runs, and the last lines for debugging. */

const PRINTED_LINES = 120;

export class Trace {
  #a = 0x811c9dc5;
  #b = 0x9e3779b9;
  readonly #lastLines: string[] = [];

  /** Adds to the hash only. */
  mix(text: string): void {
    let a = this.#a;
    let b = this.#b;
    for (let at = 0; at < text.length; at += 1) {
      const code = text.charCodeAt(at);
      a = Math.imul(a ^ code, 0x01000193);
      b = Math.imul(b ^ (code + at), 0x5bd1e995) ^ (b >>> 13);
    }
    this.#a = a | 0;
    this.#b = b | 0;
  }

  /** Adds to the hash and to the printed lines. */
  record(atMs: number, line: string): void {
    this.mix(line);
    this.#lastLines.push(`${(atMs / 1_000).toFixed(3).padStart(10)} ${line}`);
    if (this.#lastLines.length > PRINTED_LINES) this.#lastLines.shift();
  }

  get hash(): string {
    return [this.#a, this.#b].map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
  }

  get lastLines(): readonly string[] {
    return this.#lastLines;
  }
}
