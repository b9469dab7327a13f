/** The regular requests to one hub: heartbeats and scrapes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '@rollcall/core/limits';
import { hostIds } from '../scale/seed.ts';
import { ReportingHost } from './reporting-host.ts';
import type { SeededSecret } from './secrets.ts';

const OPEN_AT_ONCE = 50;
/** Enough to keep a connection open. The full load would make the remaining handshakes take minutes. */
const TURNS_WHILE_CONNECTING = 4;
const SCRAPE_MS = 15_000;

export class Load {
  #hosts = 0;
  #heartbeats = 0;
  #failure: Error | undefined;
  #hasBegun = false;

  /** Resolves when the hub has accepted a heartbeat of every host. */
  async connectHosts(port: number, size: number, secrets: readonly SeededSecret[]): Promise<void> {
    const byHost = new Map(hostIds(size).map((id): [string, SeededSecret[]] => [id, []]));
    for (const secret of secrets) for (const id of secret.hosts) byHost.get(id)?.push(secret);
    const queue = byHost.entries();
    const connectInTurn = async (): Promise<void> => {
      for (const [id, held] of queue) {
        const host = new ReportingHost(id, this.#hosts, held);
        this.#hosts += 1;
        await host.sendHeartbeat(port);
        // Connecting makes the hub ask for longer intervals for a while. Following them would give each hub another load.
        void this.#repeat(Math.random() * limits.heartbeatMs, limits.heartbeatMs, async (turn) => {
          if (!this.#hasBegun && turn % TURNS_WHILE_CONNECTING !== 0) return;
          await host.sendHeartbeat(port);
          this.#heartbeats += 1;
        });
      }
    };
    await Promise.all(Array.from({ length: OPEN_AT_ONCE }, connectInTurn));
  }

  /** From now on, every host sends a heartbeat in each interval. */
  begin(): void {
    this.#hasBegun = true;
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

  async #repeat(firstMs: number, everyMs: number, send: (turn: number) => Promise<void>): Promise<void> {
    try {
      for (let dueMs = performance.now() + firstMs, turn = 1; ; dueMs += everyMs, turn += 1) {
        await sleep(Math.max(0, dueMs - performance.now()), undefined, { ref: false });
        await send(turn);
      }
    } catch (error) {
      this.#failure ??= error as Error;
    }
  }
}
