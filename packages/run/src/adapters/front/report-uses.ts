/** Counts the proxy's callers, and reports them on the service's socket. They wait in memory while the agent is down. */
import { randomBytes } from 'node:crypto';
import { request } from 'node:http';
import { limits } from '@rollcall/core/limits';
import { exchange, readStatus } from '@rollcall/platforms/internal/exchange';

interface Use {
  readonly version: number;
  readonly source: string;
  readonly userAgent: string;
  count: number;
  firstUs: number;
  lastUs: number;
}

export interface WrapperState {
  readonly id: number;
  readonly accepts: readonly number[];
  readonly isStopped: boolean;
}

/** Further callers are counted without a name. */
const MAX_WAITING = 10_000;
const USES_PER_REPORT = 200;
const TIMEOUT_MS = 3_000;

const CLOCK_ID = randomBytes(9).toString('base64url');
const nowUs = (): number => Math.floor(performance.now() * 1_000);

export class UseReports {
  readonly #uses = new Map<string, Use>();

  count(version: number, source: string, agent: string): void {
    const userAgent = agent.slice(0, limits.userAgentCharacters);
    const key = `${version} ${source} ${userAgent}`;
    const known = this.#uses.get(key);
    const atUs = nowUs();
    if (known !== undefined) {
      known.count += 1;
      known.lastUs = atUs;
    } else if (this.#uses.size >= MAX_WAITING && key !== `${version} unknown `) this.count(version, 'unknown', '');
    else this.#uses.set(key, { version, source, userAgent, count: 1, firstUs: atUs, lastUs: atUs });
  }

  /** Calls must not overlap. Only the last report has the state, because the agent then takes the counts as complete. */
  async send(socketPath: string, wrapper: WrapperState): Promise<void> {
    const waiting = [...this.#uses];
    do {
      const batch = waiting.splice(0, USES_PER_REPORT).map(([key, use]) => ({ key, use, sent: { ...use } }));
      if (!(await post(socketPath, { uses: batch.map(({ sent }) => sent), ...(waiting.length === 0 && { wrapper }) })))
        return;
      for (const { key, use, sent } of batch) {
        use.count -= sent.count;
        use.firstUs = use.lastUs;
        if (use.count === 0) this.#uses.delete(key);
      }
    } while (waiting.length > 0);
  }
}

/** A refused report counts as done: the agent tells the hub of the loss, and would refuse it again. */
async function post(socketPath: string, body: object): Promise<boolean> {
  const clock = { id: CLOCK_ID, unixMs: Date.now(), nowUs: nowUs() };
  const status = await exchange(request({ socketPath, method: 'POST', path: '/v1/usage', agent: false }), {
    signal: AbortSignal.timeout(TIMEOUT_MS),
    send: (unsent) => unsent.end(JSON.stringify({ ...body, clock })),
    read: readStatus,
  }).catch(() => 0);
  return [204, 400, 413].includes(status);
}
