/**
 * A simulated service that checks the shared token in its requests, and tells its host's agent which versions its
 * callers use. The agent's side is the real code.
 *
 * It models each documented way to connect a service (`Integration`), including the uses that each way can lose:
 * - `proxy`: writes each use to an access log, which the agent reads.
 * - `library`: buffers the uses, and reports them to the agent.
 * - `own check`: reports each use immediately, and drops it if the agent is down.
 * - `check call`: asks the agent to check each token, and fails while the agent is down.
 */
import type { AgentState, createServices } from '@rollcall/agent';
import { decodeUtf8, utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { MachineClock } from '../engine/machine-clock.ts';
import type { Scheduler } from '../engine/scheduler.ts';

type Ports = Parameters<typeof createServices>[0];

export const integrations = ['proxy', 'library', 'own check', 'check call'] as const;
export type Integration = (typeof integrations)[number];

interface Use {
  readonly version: number;
  readonly source: string;
  readonly userAgent: string;
  readonly count: number;
  readonly lastUs?: number;
}

export const SECRET = 'api';
/** The same interval as in the real libraries. */
const REPORT_EVERY_MS = 1_000;
const STARTUP_MS = 2_000;

export class Service {
  readonly integration: Integration;
  readonly config: TokenFileConfig;
  readonly #scheduler: Scheduler;
  readonly #clock: MachineClock;
  /** The content of the token file, by token. It remains while the agent is down. */
  readonly #tokens = new Map<string, { readonly version: number; readonly isAccepted: boolean }>();
  /** The agent's handlers for this service's requests, or `undefined` while the agent is down. */
  #agent: Parameters<Ports['open']>[1] | undefined;
  #log = { id: 1, text: '', changedMs: 0 };
  #buffered: Use[] = [];
  #isReporting = false;
  #downUntilMs = 0;

  constructor(integration: Integration, scheduler: Scheduler, clock: MachineClock) {
    this.integration = integration;
    this.#scheduler = scheduler;
    this.#clock = clock;
    const service = {
      probeUrl: 'http://127.0.0.1:8080/nodes',
      header: 'X-Node-Token',
      trustedProxies: [],
      socket: '/run/api.sock',
      ...(integration === 'proxy' ? { accessLog: '/var/log/api.log' } : {}),
    };
    this.config = { name: 'api', path: '/etc/api', secret: SECRET, mode: 0o640, variable: 'NODE_TOKEN', service };
  }

  /**
   * Handles a request, and returns its HTTP status: 200 if the token is accepted, 401 if it is rejected, and 503 if the
   * caller should retry.
   */
  call(token: string, source: string, userAgent: string): number {
    if (this.#scheduler.nowMs < this.#downUntilMs) return 503;
    if (this.integration === 'check call') {
      const answer = this.#agent?.check(['x-node-token', token, 'user-agent', userAgent], source);
      if (answer instanceof Promise) throw new TypeError('a check without a host credential must not ask the hub');
      return answer?.status ?? 503;
    }
    const known = this.#tokens.get(token);
    if (known !== undefined) this.#record({ version: known.version, source, userAgent, count: 1 });
    return known?.isAccepted === true ? 200 : 401;
  }

  /** Whether the token file lists this token as accepted. Unlike `call`, this records no use. */
  accepts(token: string): boolean {
    return this.#tokens.get(token)?.isAccepted === true;
  }

  /**
   * Restarts the service, which then answers 503 for `STARTUP_MS`. A clean stop leaves time for one more report. Uses
   * that are still buffered after that are lost.
   */
  restart(how: 'stopped' | 'killed'): void {
    if (how === 'stopped') this.#post(this.#buffered);
    this.#buffered = [];
    this.#downUntilMs = this.#scheduler.nowMs + STARTUP_MS;
  }

  /**
   * Replaces the access log with an empty file, like logrotate without `delaycompress`. Only an agent that has the old
   * file open can still read it.
   */
  rotateLog(): void {
    this.#log = { id: this.#log.id + 1, text: '', changedMs: this.#clock.now() };
  }

  /** Replaces the content of the token file with the agent's current assignment. */
  writeTokenFile({ durable }: AgentState): void {
    const { accept = [], refuse = [] } = durable.assignments.get(SECRET) ?? {};
    this.#tokens.clear();
    for (const entry of [...refuse, ...accept]) {
      const { version, value } = entry;
      if ('keys' in value) continue;
      this.#tokens.set(decodeUtf8(value.reveal()) ?? '', { version, isAccepted: accept.includes(entry) });
    }
  }

  disconnectAgent(): void {
    this.#agent = undefined;
  }

  /** Returns the interfaces through which the agent probes this service, receives its requests and reads its log. */
  ports(): Pick<Ports, 'ask' | 'open' | 'logFiles' | 'verifyHost'> {
    return {
      ask: async (_config, userAgent, token) => {
        const status = this.call(token, '127.0.0.1', userAgent);
        if (status === 503) throw new RollcallError('service_unreachable');
        return status === 200 ? 'accepted' : 'refused';
      },
      open: async (_config, requests) => {
        this.#agent = requests;
        return { close: async () => this.disconnectAgent() };
      },
      logFiles: {
        open: async () => {
          const file = this.#log;
          return {
            id: String(file.id),
            inspect: async () => ({ size: file.text.length, changedMs: file.changedMs }),
            read: async (offset, length) => utf8(file.text.slice(offset, offset + length)),
            close: async () => undefined,
          };
        },
        rotated: async () => [],
      },
      verifyHost: async () => false,
    };
  }

  #record(use: Use): void {
    if (this.integration === 'proxy') {
      const time = this.#clock.now();
      this.#log.text += `${JSON.stringify({ time, version: use.version, address: use.source, userAgent: use.userAgent })}\n`;
      this.#log.changedMs = time;
    } else if (this.integration === 'library') {
      this.#buffered.push({ ...use, lastUs: this.#nowUs() });
      if (!this.#isReporting) this.#report();
    } else {
      // Like the Perl example in the guide, this drops the use if the agent is down.
      this.#post([use]);
    }
  }

  /** Reports the first use at once, and later ones once a second. Keeps them while the agent is down. */
  #report(): void {
    this.#isReporting = this.#buffered.length > 0;
    if (!this.#isReporting) return;
    if (this.#post(this.#buffered)) this.#buffered = [];
    this.#scheduler.after(REPORT_EVERY_MS, 'a library reports', () => this.#report());
  }

  #nowUs(): number {
    return Math.floor(this.#scheduler.nowMs * 1_000);
  }

  #post(uses: readonly Use[]): boolean {
    const clock = { id: 'service', nowUs: this.#nowUs(), unixMs: Math.floor(this.#clock.now()) };
    try {
      this.#agent?.reportUsage(utf8(JSON.stringify({ uses, clock })));
    } catch (error) {
      // A report can arrive after its version was destroyed. The agent still counts the report's other uses, and a
      // library does not send the report again.
      if (!isRollcallError(error, 'usage_version_unknown')) throw error;
    }
    return this.#agent !== undefined;
  }
}
