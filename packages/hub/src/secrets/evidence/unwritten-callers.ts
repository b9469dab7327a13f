/** Keeps a replica's new callers apart from the stored lists, so that the reports of all replicas add up. */
import { CallerList, type CallerRule } from '@rollcall/core/internal/callers';
import { WriteBehindMap } from '../../database/write-behind-map.ts';

type AddTo<Entry> = (stored: readonly Entry[]) => readonly Entry[];
/** Gives the entries of a list the names of their workloads. */
type Rename<Entry> = (key: string, entries: readonly Entry[]) => readonly Entry[];

export class UnwrittenCallers<Entry> {
  readonly #ruleOf: (key: string) => CallerRule<Entry>;
  readonly #rename: Rename<Entry>;
  readonly #added = new WriteBehindMap<CallerList<Entry>>();
  readonly #writing = new Map<string, readonly Entry[]>();

  constructor(ruleOf: (key: string) => CallerRule<Entry>, rename: Rename<Entry> = (_key, entries) => entries) {
    this.#rename = rename;
    this.#ruleOf = ruleOf;
  }

  note(key: string, ...entries: readonly Entry[]): void {
    const list = this.#added.get(key) ?? new CallerList(this.#ruleOf(key));
    for (const named of this.#rename(key, entries)) list.note(named);
    this.#added.change(key, list);
  }

  /** The stored list as it will be after the next flush. */
  addTo(key: string, stored: readonly Entry[]): readonly Entry[] {
    return this.#mergeWith(key, [...(this.#writing.get(key) ?? []), ...stored]);
  }

  forget(key: string): void {
    this.#added.delete(key);
    this.#writing.delete(key);
  }

  flush(write: (key: string, addTo: AddTo<Entry>) => Promise<void>, isDue?: (key: string) => boolean): Promise<void> {
    return this.#added.flushEach(async (list, key) => {
      const writing = list.newestFirst();
      this.#added.delete(key);
      this.#writing.set(key, writing);
      try {
        await write(key, (stored) =>
          new CallerList(this.#ruleOf(key), this.#rename(key, [...writing, ...stored])).kept(),
        );
      } catch (error) {
        this.#added.change(key, new CallerList(this.#ruleOf(key), this.#mergeWith(key, writing)));
        throw error;
      } finally {
        this.#writing.delete(key);
      }
    }, isDue);
  }

  #mergeWith(key: string, older: readonly Entry[]): readonly Entry[] {
    return new CallerList(
      this.#ruleOf(key),
      this.#rename(key, [...(this.#added.get(key)?.newestFirst() ?? []), ...older]),
    ).kept();
  }
}
