/** Fakes the agent's interface to a service: a token directory and a socket for usage reports. */
import { hash } from 'node:crypto';
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { join } from 'node:path';

export interface Use {
  readonly version: number;
  readonly source: string;
  readonly userAgent: string;
  readonly count: number;
  readonly firstUs: number;
  readonly lastUs: number;
}

export interface TokensJson {
  readonly accept: readonly number[];
  readonly disabled?: readonly number[];
  readonly header?: string;
  readonly trustedProxies?: readonly string[];
}

export const withdrawnText = '{"withdrawn":true,"accept":[],"disabled":[]}\n';

export const tokenOf = (version: number): string => `rcf_${String(version).padStart(40, 'a')}`;

export class FakeAgent {
  readonly directory: string;
  readonly #socket: string;
  readonly uses: Use[] = [];
  /** Of the last report. */
  clock = { id: '', nowUs: 0, unixMs: 0 };
  /** The status returned for reports. 0 means no response. */
  status = 204;
  #server: Server | undefined;
  #written = 0;

  constructor(dir: string) {
    this.directory = join(dir, 'token');
    this.#socket = join(dir, 'agent.sock');
  }

  /** Like the agent, writes a new directory, swaps the link, and keeps only the previous directory. */
  write(tokens: TokensJson | string): void {
    this.#written += 1;
    const target = `${this.directory}.${this.#written}`;
    mkdirSync(target);
    writeFileSync(join(target, 'tokens.json'), typeof tokens === 'string' ? tokens : this.#format(tokens));
    symlinkSync(target, `${this.directory}.new`);
    renameSync(`${this.directory}.new`, this.directory);
    rmSync(`${this.directory}.${this.#written - 2}`, { recursive: true, force: true });
  }

  #format({ accept, disabled = [], header = 'X-Node-Token', trustedProxies = [] }: TokensJson): string {
    const text = JSON.stringify({
      secret: 'fleet-token',
      send: accept[0],
      accept: accept.map((version) => ({ version, token: tokenOf(version) })),
      disabled: disabled.map((version) => ({ version, sha256: hash('sha256', tokenOf(version)) })),
      socket: this.#socket,
      header,
      trustedProxies,
    });
    return `${text}\n`;
  }

  async start(): Promise<void> {
    const server = createServer((request, response) => {
      let body = '';
      request.on('data', (chunk: Buffer) => {
        body += chunk;
      });
      request.once('end', () => {
        if (this.status === 0) return;
        const { uses, clock } = JSON.parse(body);
        this.clock = clock;
        if (uses.length > 500) this.status = 413;
        if (this.status === 204) this.uses.push(...uses);
        response.writeHead(request.method === 'POST' && request.url === '/v1/usage' ? this.status : 404).end();
      });
    });
    this.#server = server;
    await new Promise<void>((resolve) => server.listen(this.#socket, resolve));
  }

  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return;
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  }

  /** How often each caller used each version, as `VERSION SOURCE USER-AGENT`. */
  counts(): Readonly<Record<string, number>> {
    const counts: Record<string, number> = {};
    for (const { version, source, userAgent, count } of this.uses) {
      const key = `${version} ${source} ${userAgent}`;
      counts[key] = (counts[key] ?? 0) + count;
    }
    return counts;
  }
}
