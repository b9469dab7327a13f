/**
 * The entry point of a front's own systemd unit. A front is a small proxy to which the kernel diverts the connections
 * for a server's ports, so that it can hold requests while the server restarts, and optionally check their tokens. The
 * last argument is the path of the plan that `service connect` has written.
 *
 * The process tests that the kernel supports the diversion, opens its control socket for the agent's instructions, and
 * installs the diversion as root. It then drops root privileges before it accepts any connection. From then on,
 * `divert/beside.ts` controls it.
 */
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorTable, RollcallError } from '@rollcall/core/errors';
import { isComposeUnit } from '@rollcall/core/internal/units';
import { unmapped } from '@rollcall/protocol/internal/tcp-sockets';
import { type Fates, fatesOf } from '../divert/follow-order.ts';
import { type FrontPlan, type FrontState, type Order, pinsOf } from '../divert/messages.ts';
import type { Family } from '../divert/path.ts';
import type { DivertedPort, Port } from '../plan.ts';
import { Beside, roleOf } from './divert/beside.ts';
import { reportHealth, takeOrders } from './divert/control.ts';
import { install, setFates } from './divert/kernel.ts';
import { Relay } from './divert/relay.ts';
import { runOfUnit, type ServerRun } from './divert/server-run.ts';
import { openListener } from './divert/sockets.ts';
import { tryDiversion } from './divert/try-diversion.ts';
import { WatchedPort } from './divert/watch-ports.ts';
import type { Front } from './front/front.ts';
import { notifySystemd } from './process/datagrams.ts';
import { describeError, warn, warnAbout } from './system/log.ts';
import { shrinkWhenQuiet } from './system/shrink-when-quiet.ts';
import { tuneForForwarding } from './system/v8-flags.ts';

type Follow = (order: Order) => FrontState;

const END_POLL_MS = 50;

async function main(): Promise<void> {
  const plan = JSON.parse(readFileSync(process.argv.at(-1) ?? '', 'utf8')) as FrontPlan;
  tuneForForwarding();
  if (!plan.isOnDemand) shrinkWhenQuiet();
  const failure = await tryDiversion();
  // A broken path to the server is not fatal. The running front reports it, and recovers once it is repaired.
  if (failure !== undefined && !failure.isDiverted) throw new RollcallError(failure.code, { cause: failure.cause });
  const createFront = await loadFront(plan);
  const check = plan.check && new (await import('./divert/token-check.ts')).TokenCheck(plan.check);
  const tls = plan.tlsKey === undefined ? undefined : await import('./tls/with-server-tls.ts');
  // Start the reader of the TLS key first, so that it inherits nothing of the diversion.
  const withServerTls = tls?.prepareServerTls(plan, () => fates.absent === 'pass');
  let follow: Follow | undefined;
  let lastOrder: Order | undefined;
  const getReady = async (): Promise<void> => {
    await takeOrders(plan.front, (order) => {
      lastOrder = order;
      return follow?.(order) ?? { secret: plan.check?.secret, drained: order.invocation };
    });
    notifySystemd('READY=1');
  };
  const isInContainer = isComposeUnit(plan.unit);
  const run = isInContainer ? await awaitContainer(plan.unit, getReady) : runOfUnit(plan.unit);
  // Pins keep the diversion in the kernel after this process exits. Without them, any exit removes the diversion.
  const pins = plan.isOnDemand ? undefined : pinsOf(plan.front);
  // In a trial, callers reach the server directly until the front works with it. A server runs before its first
  // permanent front only when it is first connected.
  const isTrial = (pins === undefined || !existsSync(pins)) && run.isEarlier;
  const listeners = plan.ports.map((own) => ({ own, ...openListener() }));
  const standing = {
    server: isInContainer ? 'gone' : 'expected',
    hasDisabledVersion: false,
    isStopping: false,
  } as const;
  let fates = fatesOf({ ...standing, role: roleOf(plan), isAside: isTrial });
  const { table } = install({
    routes: plan.routes,
    listeners: listeners.map(({ fd }) => fd),
    fates,
    pins,
    group: run.group,
  });
  const relay = new Relay(table);
  const opened = listeners.map((one, at) => ({ ...one, watched: new WatchedPort(one.own, at, plan.routes, relay) }));
  const diverted = opened.map(({ own, fd, watched }) => ({
    listen: { port: own.port, fd },
    to: relay.addressOf(own),
    readyPath: own.readyPath,
    diversion: {
      screen: (server) => watched.screen(server),
      targetOf: ({ localAddress = '', remoteAddress = '', remotePort: port = 0 }) =>
        relay.addressOf(
          { address: unmapped(localAddress), port: own.port },
          { address: unmapped(remoteAddress), port },
        ),
    },
  })) satisfies DivertedPort[];
  const ports = (withServerTls?.(diverted) ?? diverted) as [DivertedPort, ...DivertedPort[]];
  const front = createFront(ports);
  const watched = opened.map((one) => one.watched);
  const applyFates = ({ IPv4, IPv6 }: Readonly<Record<Family, Fates>>): void => {
    fates = IPv4;
    setFates(table, IPv4, IPv6.present);
  };
  const beside = new Beside(
    plan,
    { front, run, check, ports: watched, to: ports[0].to, setFates: applyFates },
    isTrial,
  );
  relay.onRefused = () => beside.doubt();
  relay.onShortage = (server) => beside.recordShortage(server);
  follow = (order) => beside.follow(order);
  if (lastOrder !== undefined) follow(lastOrder);
  await reportHealth(plan.front, () => beside.findPathFault());
  if (!isInContainer && roleOf(plan) === 'guards' && run.invocation() === '')
    await (await import('./divert/start-server.ts')).startKeptDownServer(plan.unit);
  if (!isInContainer) await getReady();

  process.setgroups?.([]);
  process.setgid?.(plan.user);
  process.setuid?.(plan.user);
  if (process.geteuid?.() === 0) throw new RollcallError('front_unsupported', { cause: `${plan.user} is root` });
  // An error in one request must not terminate the others.
  process.on('uncaughtException', warnAbout);
  // The package's removal script sends this signal, because it cannot write to the control socket.
  process.on('SIGUSR2', () => beside.follow({ step: 'leave', invocation: '', versions: {}, isFromCommand: true }));
  const end = (): Promise<void> => beside.stop().finally(() => process.exit(0));
  process.once('SIGTERM', () => void end());
  await front.listen();
  if (isInContainer) void exitWithContainer(run, front);
  if ((await beside.run()) === 'lost') throw new RollcallError('front_lost_port');
  await end();
}

/**
 * Reports that the front is ready, and then waits for the container and enters it. The front must be ready before its
 * container starts, so that it can divert the port before the server listens.
 */
async function awaitContainer(unit: string, getReady: () => Promise<void>): Promise<ServerRun> {
  const { enterContainer } = await import('./divert/enter-container.ts');
  await getReady();
  return enterContainer(unit);
}

/** Exits when the container has stopped. Only root can enter the next container, so systemd starts a new front. */
async function exitWithContainer(run: ServerRun, front: Front): Promise<void> {
  while (run.invocation() !== '') await sleep(END_POLL_MS);
  await front.close(false).finally(() => process.exit(0));
}

/** Returns a factory for the kind of front that the plan needs. Only that kind's module is loaded, to save memory. */
async function loadFront(plan: FrontPlan): Promise<(ports: readonly [Port, ...Port[]]) => Front> {
  const { holdLimit, holdTimeoutMs, check } = plan;
  if (check === undefined) {
    const { TcpFront } = await import('./front/tcp-front.ts');
    return (ports) => new TcpFront({ ports, holdLimit, holdTimeoutMs });
  }
  const { TokenFront } = await import('./front/token-front.ts');
  return (ports) => new TokenFront({ ports, holdLimit, holdTimeoutMs, ...check });
}

// No top-level await, because the single executable is bundled as CommonJS.
main().catch((thrown: unknown) => {
  const { code, cause } = describeError(thrown);
  warn(code, cause);
  process.exit(errorTable[code].exit);
});
