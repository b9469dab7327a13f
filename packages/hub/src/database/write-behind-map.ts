/**
 * A map whose changes are written later, so that a flood of requests causes few writes. `set` changes only memory, and
 * `change` also marks the key for the next flush. A failed write keeps the mark, and so does a change during the write.
 */
export class WriteBehindMap<Value> extends Map<string, Value> {
  readonly #changed = new Set<string>();
  readonly #writing = new Set<string>();

  change(key: string, value: Value | undefined = this.get(key)): void {
    if (value === undefined) return;
    this.set(key, value);
    this.#changed.add(key);
  }

  /** Whether the value in memory is newer than the stored one. */
  isUnwritten(key: string): boolean {
    return this.#changed.has(key) || this.#writing.has(key);
  }

  override delete(key: string): boolean {
    this.#changed.delete(key);
    return super.delete(key);
  }

  /** Calls `write` once with the changed keys that are due, if there are any. */
  async flush(
    write: (keys: readonly string[]) => Promise<void>,
    isDue = (_key: string): boolean => true,
  ): Promise<void> {
    const keys = [...this.#changed].filter(isDue);
    if (keys.length === 0) return;
    for (const key of keys) {
      this.#changed.delete(key);
      this.#writing.add(key);
    }
    try {
      await write(keys);
    } catch (error) {
      for (const key of keys) this.change(key);
      throw error;
    } finally {
      for (const key of keys) this.#writing.delete(key);
    }
  }

  /** Calls `write` for each changed key that is due, and stops at the first failure. */
  async flushEach(
    write: (value: Value, key: string) => Promise<void>,
    isDue = (_key: string): boolean => true,
  ): Promise<void> {
    for (const key of [...this.#changed].filter(isDue)) {
      const writeOne = () => write(this.get(key) as Value, key);
      await this.flush(writeOne, (other) => other === key);
    }
  }
}
