/**
 * A set of requests, in the order of their arrival, that lets go of those that have left.
 *
 * V8 links each table that a `Set` has outgrown to the next. Once one of them is in the old generation, that chain keeps every
 * later request alive until a full collection. A fresh `Set` now and then ends the chain.
 */
const DELETIONS_BETWEEN_COPIES = 32;

export class InFlight<Item> implements Iterable<Item> {
  #items = new Set<Item>();
  #deletions = 0;

  get size(): number {
    return this.#items.size;
  }

  add(item: Item): void {
    this.#items.add(item);
  }

  has(item: Item): boolean {
    return this.#items.has(item);
  }

  /** Returns whether it was there. */
  delete(item: Item): boolean {
    if (!this.#items.delete(item)) return false;
    this.#deletions += 1;
    if (this.#deletions > this.#items.size + DELETIONS_BETWEEN_COPIES) {
      this.#items = new Set(this.#items);
      this.#deletions = 0;
    }
    return true;
  }

  /** Skips those that leave meanwhile. It may miss those that arrive meanwhile. */
  *[Symbol.iterator](): Iterator<Item> {
    for (const item of this.#items) if (this.#items.has(item)) yield item;
  }
}
