/** Runs one loop for the directories and one for each store and managed file, so that a slow one delays nothing else. */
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

/** For each kind of store. Hundreds of simultaneous requests or commands would all time out. */
const STORES_AT_ONCE = 16;

export function createDestinations(
  ports: TokenFilePorts & StorePorts & ManagedPorts,
  initial: readonly TokenFileConfig[],
  initiallyHeld: HeldAssignments,
): TokenFiles {
  const changed = createWakeup();
  const reloads = createReloads(ports);
  const stopping = new AbortController();
  const directories = createTokenFiles(ports, [], initiallyHeld, { changed, reloads });
  /** The loop of a store that is no longer configured stays idle, so that two loops never write to one store. */
  const loops = new Map([['', directories]]);
  let running: Promise<void>[] | undefined;
  let order: ReadonlyMap<string, number> = new Map();
  let loopsByName: ReadonlyMap<string, TokenFiles | undefined> = new Map();
  let held = initiallyHeld;
  let findIdentity: FindIdentity = () => undefined;
  let isConfirmed = false;

  const turns = new Map<string | undefined, InTurn>();

  /** A managed file has no `kind`. */
  function addLoop(id: string, kind: string | undefined): void {
    const inTurn = turns.get(kind) ?? takeTurns(STORES_AT_ONCE);
    turns.set(kind, inTurn);
    const destination =
      kind === undefined ? createManagedDestination(ports, id) : createStoreDestination(ports, id, stopping.signal);
    const loop = createTokenFiles(ports, [], held, { changed, reloads, destination, inTurn });
    loop.holdIdentities(findIdentity);
    if (isConfirmed) loop.confirm();
    loops.set(id, loop);
    running?.push(loop.run(stopping.signal));
  }

  function configure(configs: readonly TokenFileConfig[]): void {
    order = new Map(configs.map(({ name }, index) => [name, index]));
    const groups = Map.groupBy(configs, (config) =>
      config.store === undefined && !config.inPlace ? '' : storeIdOf(config, ports.hubRoot),
    );
    for (const [id, [first]] of groups) if (!loops.has(id)) addLoop(id, first?.store?.kind);
    for (const [id, loop] of loops) loop.configure(groups.get(id) ?? []);
    loopsByName = new Map([...groups].flatMap(([id, group]) => group.map(({ name }) => [name, loops.get(id)])));
  }

  const each = <Result>(call: (loop: TokenFiles) => Result) => [...loops.values()].map(call);
  // Every loop and every request in progress listens.
  setMaxListeners(0, stopping.signal);
  configure(initial);
  return {
    configure,
    finishRemoved: directories.finishRemoved,
    hold(next) {
      held = next;
      each((loop) => loop.hold(next));
    },
    confirm() {
      isConfirmed = true;
      each((loop) => loop.confirm());
    },
    holdIdentities(find) {
      findIdentity = find;
      each((loop) => loop.holdIdentities(find));
    },
    mayRestart: reloads.grant,
    states(name) {
      if (name !== undefined) return loopsByName.get(name)?.states(name) ?? [];
      if (loops.size === 1) return directories.states();
      return each((loop) => loop.states())
        .flat()
        .sort((a, b) => (order.get(a.name) ?? 0) - (order.get(b.name) ?? 0));
    },
    reports: directories.reports,
    retryReloads: () => void each((loop) => loop.retryReloads()),
    finishReloads: reloads.finish,
    async run(signal) {
      addAbortListener(signal, () => stopping.abort());
      running = each((loop) => loop.run(stopping.signal));
      // Also visits the loops that are added meanwhile.
      for (const loop of running) await loop;
    },
  };
}
