/**
 * Connects the logic in `../../services/` to real sockets, files and the network when the agent starts. A service is a
 * program that is registered with the agent and checks a secret in its requests. The agent answers its token checks,
 * counts which versions its callers send, and sends it test requests (probes).
 */
import type { KeyObject } from 'node:crypto';
import { isRollcallError } from '@rollcall/core/errors';
import type { Log } from '@rollcall/core/ports';
import { parseListenAddress, type TokenFileConfig } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import type { CheckConfig } from '@rollcall/protocol/internal/checks';
import { readClaims } from '@rollcall/run/internal/run-files';
import { assignmentsInUse } from '../../deliveries/assignments-in-use.ts';
import { verifyJwt } from '../../identities/verify-jwt.ts';
import { problemLine } from '../../reports/problem-line.ts';
import type { ServicePorts, ServiceRequests, ServiceTokenFile } from '../../services/service-ports.ts';
import { createServices, type Services } from '../../services/services.ts';
import { createHostVerifier } from '../../services/verify-host.ts';
import type { AgentState } from '../../state/agent-state.ts';
import { openJournalFile } from '../../state/journal-file.ts';
import { keepCounters, readKeptCounters, SERVICES } from '../../state/kept-counters.ts';
import type { StateDirectory } from '../../state/load.ts';
import { loadPodKey } from '../../state/pod-key.ts';
import { systemChecks, systemSetCommands } from '../checks/system-checks.ts';
import { createTlsTransport } from '../hub/tls-transport.ts';
import { systemLogFiles } from '../logs/log-files.ts';
import { listConnections } from '../sockets/list-connections.ts';
import { isPrivilegedPort } from '../sockets/privileged-port.ts';
import type { LateLock } from '../state/late-lock.ts';
import { systemAccounts } from '../system/system-accounts.ts';
import { openServicePods } from './ask-pods.ts';
import { probeService } from './probe-service.ts';
import { openServiceSockets } from './service-server.ts';

export interface SystemServices extends Omit<Services, 'hold'> {
  /** Applies the agent's new state. Call this on every state change. */
  update(state: AgentState): void;
}

/**
 * Creates the services for the token files in `configured` and for the check commands in `checks`. They continue from
 * the usage counts stored in `place`, the state directory, or from zero if those cannot be read. Call `run` to start
 * them.
 */
export async function createSystemServices(
  {
    log,
    place,
    lock,
    tokenFiles,
    pausedAs,
  }: {
    readonly log: Log;
    readonly place: StateDirectory;
    readonly lock: LateLock;
    readonly tokenFiles?: ServicePorts['tokenFiles'];
    readonly pausedAs?: ServicePorts['pausedAs'];
  },
  configured: readonly TokenFileConfig[],
  initial: AgentState,
  checks: readonly CheckConfig[] = [],
): Promise<SystemServices> {
  let state = initial;
  let hasHeardFromHub = false;
  const clock = createSystemClock();
  // Use separate transports, so that callers of a service cannot delay heartbeats.
  const transports = { known: createTlsTransport({ clock, log }), unknown: createTlsTransport({ clock, log }) };
  const storedCounters = await readKeptCounters(place, SERVICES).catch((error: unknown) => {
    const code = isRollcallError(error) ? error.code : 'internal';
    log.warn('the agent cannot read the stored service usage, so it restarts the counts at zero; check the disk', {
      code,
    });
    return undefined;
  });
  let podKey: Promise<KeyObject> | undefined;
  const loadKey = (): Promise<KeyObject> => {
    podKey ??= loadPodKey(place, systemRandom, () => lock.take());
    return podKey;
  };
  const ports = {
    clock,
    random: systemRandom,
    log,
    logFiles: systemLogFiles,
    listConnections,
    tokenFiles,
    ask: probeService,
    pausedAs,
    checks: systemChecks,
    setCommands: {
      ...systemSetCommands,
      openJournal: (name: string) => openJournalFile(place, () => lock.take(), name),
      hasHeardFromHub: () => hasHeardFromHub,
    },
    openPods: (_service: unknown, tokenFile: ServiceTokenFile) => openServicePods(tokenFile, loadKey, log),
    readClaims,
    open: async (tokenFile: ServiceTokenFile, requests: ServiceRequests) => {
      const sockets = await openServiceSockets({ accounts: systemAccounts, clock, log }, tokenFile, requests);
      const { listen } = tokenFile.service;
      if (listen !== undefined && !(await isPrivilegedPort(parseListenAddress(listen).port))) {
        log.warn(...problemLine('check_port_unprivileged', { service: tokenFile.name, address: listen }));
      }
      return sockets;
    },
    verifyHost: createHostVerifier({ clock, transports }, () => state),
    verifyJwt: (token: string, audience: string) => verifyJwt(state.durable, { token, audience, nowMs: clock.now() }),
    store: async (services: Parameters<typeof keepCounters>[1]) => {
      await lock.take();
      await keepCounters(place, services, SERVICES);
    },
  };
  const { hold, run, ...services } = createServices(ports, configured, storedCounters, checks);
  hold(assignmentsInUse(initial));
  return {
    ...services,
    update: (next) => {
      state = next;
      hasHeardFromHub ||= next.lastAnswer !== undefined && next.doing.kind !== 'persisting';
      hold(assignmentsInUse(next));
      services.setUrgent?.(next.urgentRestart ?? []);
    },
    run: async (signal) => {
      await run(signal);
      for (const transport of Object.values(transports)) transport.close();
    },
  };
}
