/** The entry point of a front's own unit. It installs the diversion as root, and gives that up before it takes a connection. */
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

const END_LOOK_MS = 50;

async function main(): Promise<void> {
  const plan = JSON.parse(readFileSync(process.argv.at(-1) ?? '', 'utf8')) as FrontPlan;
  tuneForForwarding();
  if (!plan.isOnDemand) shrinkWhenQuiet();
  const failure = await tryDiversion();
  // A running front reports a broken path to its server, and recovers as soon as that is repaired.
  if (failure !== undefined && !failure.isDiverted) throw new RollcallError(failure.code, { cause: failure.cause });
  const createFront = await loadFront(plan);
  const check = plan.check && new (await import('./divert/token-check.ts')).TokenCheck(plan.check);
  const tls = plan.tlsKey === undefined ? undefined : await import('./tls/with-server-tls.ts');
  // The reader of the key starts first, so that it inherits nothing of the diversion.
  const withServerTls = tls?.prepareServerTls(plan, () => fates.absent === 'pass');
  let [follow, lastOrder]: [Follow?, Order?] = [];
  const getReady = async (): Promise<void> => {
    await takeOrders(plan.front, (order) => {
      lastOrder = order;
      return follow?.(order) ?? { secret: plan.check?.secret, drained: order.invocation };
    });
    notifySystemd('READY=1');
  };
  const isInContainer = isComposeUnit(plan.unit);
  const run = isInContainer ? await awaitContainer(plan.unit, getReady) : runOfUnit(plan.unit);
  // Without pins, the kernel ends the diversion with this process, however that ends.
  const pins = plan.isOnDemand ? undefined : pinsOf(plan.front);
  // Only when it is connected does a server run before its first lasting front.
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
  // An error in one request must not end the others.
  process.on('uncaughtException', warnAbout);
  // From the removal of the package, which cannot write an order.
  process.on('SIGUSR2', () => beside.follow({ step: 'leave', invocation: '', versions: {}, isFromCommand: true }));
  const end = (): Promise<void> => beside.stop().finally(() => process.exit(0));
  process.once('SIGTERM', () => void end());
  await front.listen();
  if (isInContainer) void endWith(run, front);
  if ((await beside.run()) === 'lost') throw new RollcallError('front_lost_port');
  await end();
}

/** A front is ready before its container starts, so that it can divert before the server listens. */
async function awaitContainer(unit: string, getReady: () => Promise<void>): Promise<ServerRun> {
  const { enterContainer } = await import('./divert/enter-container.ts');
  await getReady();
  return enterContainer(unit);
}

/** Only root can enter the next container, so systemd starts another front. */
async function endWith(run: ServerRun, front: Front): Promise<void> {
  while (run.invocation() !== '') await sleep(END_LOOK_MS);
  await front.close(false).finally(() => process.exit(0));
}

/** Each is loaded only if it is needed, to save memory. */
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
