/** A `TokenFront` for a program in the test's own process. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { onTestFinished } from 'vitest';
import type { Address, ProxyPlan, Token } from '../../plan.ts';
import type { Backend, Readiness } from './front.ts';
import { TokenFront } from './token-front.ts';

export const OLD: Token = { version: 1, token: 'the-old-version' };
export const NEW: Token = { version: 2, token: 'the-new-and-longer-version' };
export const WAIT = { timeout: 20_000 };

/** Both use the number of a port that stays reserved, each at its own address. */
export async function reservePort(readyPath = '/'): Promise<{ listen: Address; to: Address; readyPath: string }> {
  const reserved = createServer().listen(0, '127.0.0.1');
  await once(reserved, 'listening');
  onTestFinished(() => void reserved.close());
  const { port } = reserved.address() as AddressInfo;
  const at = (host: string): Address => ({ host, port, text: `${host}:${port}` });
  return { listen: at('127.0.9.1'), to: at('127.0.9.2'), readyPath };
}

interface StartedFront {
  readonly front: TokenFront;
  /** The program has started with this token. */
  readonly serve: (token: Token, isLate?: boolean) => Promise<Readiness>;
  /** The program is about to stop. */
  readonly hold: () => Promise<void>;
  readonly claimed: () => string[];
}

export async function startFront(
  plan: Partial<ProxyPlan> & Pick<ProxyPlan, 'ports'>,
  mount?: string,
): Promise<StartedFront> {
  const usual = { places: { header: ['Authorization'] }, exemptPaths: [], trustedProxies: [], holdLimit: 99 };
  const front = new TokenFront({ ...usual, holdTimeoutMs: 60_000, ...plan }, mount);
  await front.listen();
  onTestFinished(() => front.close(true));
  front.poll({ accept: [NEW, OLD], disabled: [] });
  let backend: Backend;
  return {
    front,
    serve: async (token, isLate = true) => {
      backend = { to: plan.ports[0].to as Address, token, isRollback: false };
      const readiness = await front.probe(backend, WAIT.timeout, isLate);
      front.serve(backend);
      return readiness;
    },
    hold: async () => {
      await front.drain(() => 50);
      front.disconnect(backend);
    },
    claimed: () => front.claims().flatMap(({ kind }) => (kind === 'proxies' || kind === 'place' ? [] : kind)),
  };
}
