/** The hosts of one rotation, in groups whose members were alike when they were last judged. */
export class HostGroups {
  readonly #keys = new Map<string, Group>();
  readonly #groups = new Map<string, Group>();

  keyOf(host: string): string | undefined {
    return this.#keys.get(host)?.key;
  }

  /** Without a key, the host no longer takes part. */
  file(host: string, key: string | undefined): void {
    const former = this.#keys.get(host);
    former?.hosts.delete(host);
    if (former?.hosts.size === 0) this.#groups.delete(former.key);
    if (key === undefined) {
      this.#keys.delete(host);
      return;
    }
    const group = this.#groups.get(key) ?? { key, hosts: new Set() };
    group.hosts.add(host);
    this.#groups.set(key, group);
    this.#keys.set(host, group);
  }

  /** Up to `count` hosts of each group. Those that were judged longest ago come first, so every host gets its turn. */
  pick(count: number, isSkipped: (host: string) => boolean): string[] {
    const picked: string[] = [];
    for (const { hosts } of this.#groups.values()) {
      const end = picked.length + count;
      for (const host of hosts) if (!isSkipped(host) && picked.push(host) === end) break;
    }
    return picked;
  }
}

interface Group {
  readonly key: string;
  readonly hosts: Set<string>;
}
