/** Adds TLS to those ports of a front at which its server terminates TLS. */
import { errorTable } from '@rollcall/core/errors';
import { type FrontPlan, savedKeyPathOf } from '../../divert/messages.ts';
import type { DivertedPort } from '../../plan.ts';
import { ServerKeys } from '../../tls/server-keys.ts';
import { warn } from '../system/log.ts';
import { openKeySource } from './key-source.ts';
import { TlsPort } from './tls-port.ts';

/** Call this as root. Returns a function that takes the ports in the order of the plan. */
export function prepareServerTls(
  { front, tlsKey = '', ports: planned, holdLimit, holdTimeoutMs }: FrontPlan,
  mayBypass: () => boolean,
): (ports: readonly DivertedPort[]) => DivertedPort[] {
  // Only a new front has the rights to start another reader.
  const exit = (): never => {
    warn('run_tls_unusable', 'the process that reads the key has exited');
    process.exit(errorTable.run_tls_unusable.exit);
  };
  const source = openKeySource(tlsKey, savedKeyPathOf(front), exit);
  const keys = new ServerKeys(source, () => performance.now());
  return (ports) =>
    ports.map((port, at) => {
      const tls = planned[at]?.tls;
      if (tls === undefined) return port;
      const serverTls = new TlsPort({
        ...{ to: port.to, name: tls.name, targetOf: (caller) => port.diversion.targetOf(caller) },
        ...{ keys, mayBypass, holdLimit, holdTimeoutMs },
      });
      return { ...port, to: serverTls.to, serverTls };
    });
}
