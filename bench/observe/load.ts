/** The regular requests to one hub: heartbeats and scrapes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import { hostIds } from '../scale/seed.ts';
import { ReportingHost } from './reporting-host.ts';
import type { SeededSecret } from './secrets.ts';

const OPEN_AT_ONCE = 50;
const SCRAPE_MS = 15_000;

export class Load {
  readonly #hosts: ReportingHost[] = [];
  #heartbeats = 0;
  #failure: Error | undefined;
  #isStopped = false;

  /** Resolves when the hub has accepted a heartbeat of every host. */
  async connectHosts(port: number, size: number, secrets: readonly SeededSecret[]): Promise<void> {
    const byHost = new Map(hostIds(size).map((id): [string, SeededSecret[]] => [id, []]));
    for (const secret of secrets) for (const id of secret.hosts) byHost.get(id)?.push(secret);
    const queue = byHost.entries();
    const connectInTurn = async (): Promise<void> => {
      for (const [id, held] of queue) {
        const host = new ReportingHost(id, this.#hosts.length, held);
        this.#hosts.push(host);
        await host.sendHeartbeat(port);
        // Connecting makes the hub ask for longer intervals for a while. Following them would give each hub another load.
        void this.#repeat(Math.random() * limits.heartbeatMs, limits.heartbeatMs, async () => {
          await host.sendHeartbeat(port);
          this.#heartbeats += 1;
        });
      }
    };
    await Promise.all(Array.from({ length: OPEN_AT_ONCE }, connectInTurn));
  }

  scrape(port: number): void {
    void this.#repeat(0, SCRAPE_MS, async () => {
      const response = await fetch(`http://127.0.0.1:${port}/metrics`);
      if (!(await response.text()).includes('rollcall_rotation_phase{')) throw new Error('A scrape has no rotations.');
    });
  }

  /** Throws if any request has failed. */
  countHeartbeats(): number {
    if (this.#failure !== undefined) throw this.#failure;
    return this.#heartbeats;
  }

  stop(): void {
    this.#isStopped = true;
    for (const host of this.#hosts) host.close();
  }

  async #repeat(firstMs: number, everyMs: number, send: () => Promise<void>): Promise<void> {
    try {
      for (let dueMs = performance.now() + firstMs; ; dueMs += everyMs) {
        await sleep(Math.max(0, dueMs - performance.now()), undefined, { ref: false });
        if (this.#isStopped) return;
        await send();
      }
    } catch (error) {
      this.#failure ??= error as Error;
    }
  }
}
