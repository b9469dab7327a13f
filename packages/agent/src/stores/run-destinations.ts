/**
 * Runs the background loops that write this host's secrets to their destinations, and presents them as one
 * `TokenFiles`.
 *
 * All token directories share one loop. Each store (a secret manager, a Kubernetes Secret or a command) and each
 * managed file (an operator's own file, in which the agent replaces the secret) has its own, so that a slow destination
 * does not delay the others.
 */
import { addAbortListener, setMaxListeners } from 'node:events';
import type { TokenFileConfig } from '@rollcall/protocol';
import type { FindIdentity } from '../identities/svid.ts';
import { createManagedDestination, type ManagedPorts } from '../managed-files/managed-destination.ts';
import { createWakeup } from '../reports/reports.ts';
import {
  createTokenFiles,
  type HeldAssignments,
  type TokenFilePorts,
  type TokenFiles,
} from '../token-files/run-token-files.ts';
import { createReloads } from '../token-files/schedule-reloads.ts';
import { createStoreDestination } from './store-destination.ts';
import type { StorePorts } from './store-ports.ts';
import { storeIdOf } from './store-record.ts';
import { type InTurn, takeTurns } from './take-turns.ts';

/**
 * The limit on concurrent updates for each kind of store. Hundreds of requests or commands at once would all time out.
 */
const STORES_AT_ONCE = 16;

/**
 * Creates the loops for the token files in `initial`, with `initiallyHeld` as the host's assignments. They start when
 * `run` is called, and `configure` adds loops for new destinations.
 */
export function createDestinations(
  ports: TokenFilePorts & StorePorts & ManagedPorts,
  initial: readonly TokenFileConfig[],
  initiallyHeld: HeldAssignments,
): TokenFiles {
  const changed = createWakeup();
  const reloads = createReloads(ports);
  const stopping = new AbortController();
  const directories = createTokenFiles(ports, [], initiallyHeld, { changed, reloads });
  /**
   * The loops by store id; the directories have the empty id. The loop of a store that is no longer configured stays
   * here idle, so that two loops never write to one store.
   */
  const loops = new Map([['', directories]]);
  let running: Promise<void>[] | undefined;
  let positionByName: ReadonlyMap<string, number> = new Map();
  let loopsByName: ReadonlyMap<string, TokenFiles | undefined> = new Map();
  let assignments = initiallyHeld;
  let findIdentity: FindIdentity = () => undefined;
  let isConfirmed = false;

  /** One concurrency limiter for each kind of store. */
  const limiters = new Map<string | undefined, InTurn>();

  /**
   * Creates the loop of one store, or of a managed file if `kind` is `undefined`. Starts it if the others are running.
   */
  function addLoop(id: string, kind: string | undefined): void {
    const inTurn = limiters.get(kind) ?? takeTurns(STORES_AT_ONCE);
    limiters.set(kind, inTurn);
    const destination =
      kind === undefined ? createManagedDestination(ports, id) : createStoreDestination(ports, id, stopping.signal);
    const loop = createTokenFiles(ports, [], assignments, { changed, reloads, destination, inTurn });
    loop.holdIdentities(findIdentity);
    if (isConfirmed) loop.confirm();
    loops.set(id, loop);
    running?.push(loop.run(stopping.signal));
  }

  function configure(configs: readonly TokenFileConfig[]): void {
    positionByName = new Map(configs.map(({ name }, index) => [name, index]));
    const groups = Map.groupBy(configs, (config) =>
      config.store === undefined && !config.inPlace ? '' : storeIdOf(config, ports.hubRoot),
    );
    for (const [id, [first]] of groups) if (!loops.has(id)) addLoop(id, first?.store?.kind);
    for (const [id, loop] of loops) loop.configure(groups.get(id) ?? []);
    loopsByName = new Map([...groups].flatMap(([id, group]) => group.map(({ name }) => [name, loops.get(id)])));
  }

  const forEachLoop = <Result>(call: (loop: TokenFiles) => Result) => [...loops.values()].map(call);
  // Every loop and every request in progress listens to this signal, so Node's limit on listeners is lifted.
  setMaxListeners(0, stopping.signal);
  configure(initial);
  return {
    configure,
    finishRemoved: directories.finishRemoved,
    hold(next) {
      assignments = next;
      forEachLoop((loop) => loop.hold(next));
    },
    confirm() {
      isConfirmed = true;
      forEachLoop((loop) => loop.confirm());
    },
    holdIdentities(find) {
      findIdentity = find;
      forEachLoop((loop) => loop.holdIdentities(find));
    },
    mayRestart: reloads.grant,
    states(name) {
      if (name !== undefined) return loopsByName.get(name)?.states(name) ?? [];
      if (loops.size === 1) return directories.states();
      return forEachLoop((loop) => loop.states())
        .flat()
        .sort((a, b) => (positionByName.get(a.name) ?? 0) - (positionByName.get(b.name) ?? 0));
    },
    reports: directories.reports,
    retryReloads: () => void forEachLoop((loop) => loop.retryReloads()),
    finishReloads: reloads.finish,
    async run(signal) {
      addAbortListener(signal, () => stopping.abort());
      running = forEachLoop((loop) => loop.run(stopping.signal));
      // Unlike `Promise.all`, this also waits for the loops that are added in the meantime.
      for (const loop of running) await loop;
    },
  };
}
