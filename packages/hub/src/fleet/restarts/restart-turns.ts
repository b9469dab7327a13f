/**
 * Grants and releases restart slots, by the rules in `core/rotation/pacing/restarts.ts`. A restart slot (`turn` in
 * identifiers) is the hub's permission for one program to restart. Slots enforce each service's *restart budget*, the
 * number of its instances that may be unavailable at the same time.
 *
 * Each heartbeat calls `take`. A program that must restart gets a slot if no other instance is an *obstacle*, and keeps
 * the slot until it is healthy again, stopped or removed. A slot is stored as one row for each of the program's service
 * keys (`SECRET SERVICE`). Only a transaction grants a slot, so an outdated cache can delay a restart, but cannot allow
 * one too many.
 */

import type { Instance } from '@rollcall/core/internal/restarts';
import { awaitsOtherSecret, findRestartObstacle, hasFailed, isLastMoment } from '@rollcall/core/internal/restarts';
import { sizeOfBudget } from '@rollcall/core/internal/run';
import { limits } from '@rollcall/core/limits';
import { isRunning } from '@rollcall/core/rotation';
import type { AskedTurn } from '@rollcall/protocol/internal/units';
import { upsertRows } from '../../database/batches.ts';
import type { Db, Tx } from '../../database/schema.ts';
import { transact } from '../../database/transaction.ts';
import type { TokenFileReport } from '../../secrets/evidence/token-file-report.ts';
import type { HostEntry } from '../registry/host-entry.ts';
import type { Registry } from '../registry/registry.ts';
import {
  type HostInstance,
  type InstanceSources,
  listAsked,
  listInstances,
  listTied,
  type ServiceIndex,
} from './instances.ts';

interface Deps extends Pick<InstanceSources, 'clock' | 'reports' | 'secrets'> {
  readonly db: Db;
  readonly registry: Pick<Registry, 'get'>;
  readonly settings: { readonly heartbeatMs: number };
  readonly services: ServiceIndex;
}

/** One row of `restart_turns`. `row` is its primary key, and `key` is its service key. */
interface Turn {
  readonly row: string;
  readonly key: string;
  readonly host: string;
  readonly program: string;
}

/** For services with at least this many instances, a found obstacle is cached for up to `OBSTACLE_KEPT_MS`. */
const LARGE_SERVICE = 50;
const OBSTACLE_KEPT_MS = 1_000;

/** Returns a `RestartTurns` that has loaded the stored slots. */
export async function createRestartTurns(deps: Deps): Promise<RestartTurns> {
  const turns = new RestartTurns(deps);
  await turns.reload();
  return turns;
}

/** This replica's cache of the restart slots, and the decisions about them. */
export class RestartTurns {
  readonly #deps: Deps;
  readonly #sources: InstanceSources;
  #byHost: ReadonlyMap<string, readonly Turn[]> = new Map();
  #byKey: ReadonlyMap<string, readonly Turn[]> = new Map();
  #ended = 0;
  /** The obstacle that a waiting instance of a large service has just found, by service keys and restart settings. */
  readonly #obstacles = new Map<string, Instance>();
  #obstaclesUntilMs = 0;

  constructor(deps: Deps) {
    const startedMs = deps.clock.monotonic();
    const isHubNew = (): boolean => deps.clock.monotonic() - startedMs < limits.tokenFileReloadTimeoutMaxMs;
    this.#deps = deps;
    this.#sources = { ...deps, isHubNew, hasTurn: (host, program) => this.hasTurn(host, program) };
  }

  /**
   * Grants and releases the host's restart slots, and returns the programs that it may restart now. Call it after the
   * host's report was recorded. Returns a promise only if a slot is granted or released, in which case the write runs
   * through `queue`. The programs in `held` get no new slot. `asked` lists the units that an operator's command on the
   * host wants to restart.
   */
  take(
    entry: HostEntry,
    queue: <T>(write: () => Promise<T>) => Promise<T>,
    held: readonly string[] = [],
    asked: readonly AskedTurn[] = [],
  ): HostInstance[] | Promise<HostInstance[]> {
    if (!this.#deps.services.has(entry.id) && !this.hasTurn(entry.id) && asked.length === 0) return [];
    const { granted, added, ended } = this.#decide(entry, held, asked);
    if (added.length + ended.length === 0) return granted;
    return queue(async () => {
      try {
        return await transact(this.#deps.db, (tx) => this.#write(tx, entry, held, asked));
      } finally {
        // A commit may have happened even if it reports an error.
        await this.reload();
      }
    });
  }

  /**
   * Returns whether the program, or by default any program on the host, holds a slot. Like the queries below, this
   * reads only the cache.
   */
  hasTurn(host: string, program?: string): boolean {
    return this.#byHost.get(host)?.some((turn) => program === undefined || turn.program === program) === true;
  }

  /**
   * Returns the instance that keeps a waiting program of this token file from restarting, or `undefined`. An instance
   * on the same host is returned only if it has crashed or is stopped.
   */
  findObstacle(entry: HostEntry, { name, problem }: TokenFileReport): Instance | undefined {
    if (problem !== 'token_file_restart_waiting') return undefined;
    return listInstances(this.#sources, entry)
      .filter((own) => own.isBehind && own.cutover === undefined && own.tokenFiles.includes(name))
      .map((own) => this.#findGroupObstacle(own))
      .find(
        (other) =>
          other !== undefined && (other.host !== entry.id || other.state === 'crashed' || other.state === 'stopped'),
      );
  }

  /** Returns, for each requested restart that must wait, the host of the instance that it waits for. */
  listHolders(entry: HostEntry, asked: readonly AskedTurn[]): { readonly id: string; readonly host: string }[] {
    const local = this.#listWithAsked(entry, asked);
    return local.flatMap((own) => {
      const host = own.isAsked && !own.hasTurn ? this.#findObstacle(own, local)?.host : undefined;
      return host === undefined ? [] : { id: own.id, host };
    });
  }

  /**
   * Returns the host's programs that are waiting for a slot, have a pending configuration edit, and belong to a service
   * with no other instance up.
   */
  listEditedAlone(entry: HostEntry): HostInstance[] {
    const local = listInstances(this.#sources, entry);
    const hasPeer = (own: HostInstance, key: string): boolean => {
      for (const { state, presence, isExcluded } of this.#listOthers({ ...own, keys: [key] }, local))
        if (state === 'up' && presence === 'online' && !isExcluded) return true;
      return false;
    };
    return local.filter(
      (own) => own.pendingEdit && own.isBehind && !own.hasTurn && own.keys.some((key) => !hasPeer(own, key)),
    );
  }

  /** Returns the programs that did not become healthy after their restart, on the hosts that hold a slot. */
  listFailed(): HostInstance[] {
    return [...this.#byHost.keys()].flatMap((host) => this.#instancesOn(host).filter(hasFailed));
  }

  /**
   * Returns whether a program from `listFailed` reads this token file of `secret`. `who` is a host id, or
   * `HOST/TOKEN_FILE`.
   */
  hasFailedAt(secret: string, { who, tokenFile = '' }: { readonly who: string; readonly tokenFile?: string }): boolean {
    const [host = '', name = tokenFile] = who.split('/');
    const reads = ({ tokenFiles, keys }: HostInstance): boolean =>
      tokenFiles.includes(name) && keys.some((key) => key.startsWith(`${secret} `));
    return this.hasTurn(host) && this.#instancesOn(host).filter(hasFailed).some(reads);
  }

  /** Returns a counter that increases whenever a slot is released. */
  readonly countEnded = (): number => this.#ended;

  /**
   * Selects the hosts to wake after a slot was released: for each service, as many waiting instances as its budget
   * could admit.
   */
  readonly selectNext = (hosts: readonly HostEntry[]): HostEntry[] => {
    const woken = new Map<string, number>();
    const isNext = ({ isBehind, hasTurn, budget, batch, keys: [key = ''] }: HostInstance): boolean => {
      const count = woken.get(key) ?? 0;
      if (!isBehind || hasTurn || count >= Math.max(batch, sizeOfBudget(budget, this.#deps.services.sizeOf(key))))
        return false;
      woken.set(key, count + 1);
      return true;
    };
    return hosts.filter(({ id }) => this.#deps.services.has(id) && this.#instancesOn(id).filter(isNext).length > 0);
  };

  /** Reads all slots from the database into the cache. */
  async reload(from: Db = this.#deps.db): Promise<void> {
    const rows = await from.selectFrom('restart_turns').selectAll().execute();
    const turns = rows.map(({ token_file: row, host }): Turn => {
      // Before 0.5, a row contained only the secret and the token file, whose name is also that of the service and the
      // program.
      const [secret, service = '', , program = service] = row.split(' ');
      return { row, key: `${secret} ${service}`, host, program };
    });
    const kept = new Set(turns.map(({ row }) => row));
    if ([...this.#byHost.values()].flat().some(({ row }) => !kept.has(row))) {
      this.#ended += 1;
      this.#obstacles.clear();
    }
    this.#byHost = Map.groupBy(turns, ({ host }) => host);
    this.#byKey = Map.groupBy(turns, ({ key }) => key);
  }

  /** Repeats the decision with the slots that are stored now, and writes the result. */
  async #write(
    tx: Tx,
    entry: HostEntry,
    held: readonly string[],
    asked: readonly AskedTurn[],
  ): Promise<HostInstance[]> {
    await this.reload(tx);
    const { granted, added, ended } = this.#decide(entry, held, asked);
    for (const { row } of ended) await tx.deleteFrom('restart_turns').where('token_file', '=', row).execute();
    const rows = added.flatMap(({ keys, host, id }) =>
      keys.map((key) => ({ token_file: `${key} ${host} ${id}`, host })),
    );
    await upsertRows(tx, 'restart_turns', ['token_file'], rows);
    return granted;
  }

  /**
   * Returns the programs that may restart now (`granted`), the slots to store (`added`), and the slots to release
   * (`ended`).
   */
  #decide(
    entry: HostEntry,
    held: readonly string[],
    asked: readonly AskedTurn[],
  ): { granted: HostInstance[]; added: HostInstance[]; ended: Turn[] } {
    // A restart that has begun must count as holding a slot, even if the hub has lost the slot or a deadline has
    // bypassed it.
    const local = this.#listWithAsked(entry, asked).map((own) => ({
      ...own,
      hasTurn:
        own.state === 'restarting' || own.state === 'lost' || (own.hasTurn && !own.isBack && own.state !== 'stopped'),
    }));
    const granted: HostInstance[] = [];
    const shareSlotWithTiedUnits = (own: HostInstance): void => {
      for (const tied of listTied(own, local)) local[local.indexOf(tied)] = { ...tied, hasTurn: true };
    };
    for (const own of local.filter(({ hasTurn }) => hasTurn)) shareSlotWithTiedUnits(own);
    for (const [at, own] of local.entries()) {
      const isDeniedNewSlot = held.includes(own.id) && !own.hasTurn;
      if (isDeniedNewSlot || !this.#mayRestart(own, local)) continue;
      granted.push(own);
      local[at] = { ...own, hasTurn: true };
      shareSlotWithTiedUnits(own);
    }
    // This also releases the slots of programs that were stopped or removed, which will never report that they are
    // healthy.
    const isStillHeld = ({ program }: Turn): boolean => local.some(({ id, hasTurn }) => id === program && hasTurn);
    const ended = (this.#byHost.get(entry.id) ?? []).filter((turn) => !isStillHeld(turn));
    const isNew = ({ id, hasTurn, keys }: HostInstance): boolean =>
      hasTurn && keys.length > 0 && !this.hasTurn(entry.id, id);
    return { granted, added: local.filter(isNew), ended };
  }

  /**
   * Returns whether the program may begin a new restart. A running restart needs no permission, but a newer version can
   * cause another restart within the same slot.
   */
  #mayRestart(own: HostInstance, local: readonly HostInstance[]): boolean {
    const hasSlotForOperatorCommand = own.isAsked && own.hasTurn;
    if (hasSlotForOperatorCommand || own.cutover === 'together') return true;
    // A slot is released only when the program runs with the current assignment, so a host that cannot store that
    // assignment would keep the slot.
    if (!own.isBehind || !(own.hasTurn || own.isReportCurrent)) return false;
    // An older agent does not report running restarts, and a hub that has just started may have lost such a slot.
    if (own.isInferred && !own.hasTurn && this.#sources.isHubNew()) return false;
    const nowMs = this.#deps.clock.now();
    const { heartbeatMs } = this.#deps.settings;
    // Just before a deadline, the program restarts regardless of the budget, unless another instance's restart has
    // failed.
    if (isLastMoment(own, own.secrets, nowMs, heartbeatMs)) return !this.#hasFailedPeer(own);
    if (own.cutover === 'withheld') return false;
    if (!own.hasTurn && awaitsOtherSecret(own.secrets, nowMs, heartbeatMs)) return false;
    return this.#findGroupObstacle(own, local) === undefined;
  }

  /**
   * Returns the instance that keeps `own` from restarting, or `undefined`. A new slot also needs room in the budget of
   * each connected unit that systemd restarts together with `own`.
   */
  #findGroupObstacle(
    own: HostInstance,
    local: readonly HostInstance[] = this.#instancesOn(own.host),
  ): Instance | undefined {
    for (const one of [own, ...(own.hasTurn ? [] : listTied(own, local))]) {
      const obstacle = this.#findObstacle(one, local);
      if (obstacle !== undefined) return obstacle;
    }
    return undefined;
  }

  #hasFailedPeer(own: HostInstance): boolean {
    const isPeer = ({ keys, isExcluded }: HostInstance): boolean =>
      !isExcluded && keys.some((key) => own.keys.includes(key));
    return own.state !== 'failed' && this.listFailed().some(isPeer);
  }

  /** Returns the instance that keeps `own` from restarting under the budget of its own services, or `undefined`. */
  #findObstacle(own: HostInstance, local: readonly HostInstance[] = this.#instancesOn(own.host)): Instance | undefined {
    const size = own.keys.reduce((sum, key) => sum + this.#deps.services.sizeOf(key), 0);
    const find = (): Instance | undefined =>
      findRestartObstacle(own, { others: this.#listOthers(own, local), size, batch: own.batch });
    const mayUseCache = size >= LARGE_SERVICE && !own.hasTurn && !own.isAsked && own.state === 'up';
    if (!mayUseCache) return find();
    // Thousands of instances can wait for the same reason. An outdated obstacle only delays a restart.
    const nowMs = this.#deps.clock.monotonic();
    if (nowMs >= this.#obstaclesUntilMs) {
      this.#obstacles.clear();
      this.#obstaclesUntilMs = nowMs + OBSTACLE_KEPT_MS;
    }
    const terms = JSON.stringify([own.keys, own.budget, own.batch, own.handover, own.isExcluded, own.isSilent]);
    const obstacle = this.#obstacles.get(terms) ?? find();
    if (obstacle !== undefined) this.#obstacles.set(terms, obstacle);
    return obstacle;
  }

  /**
   * Yields the other instances that share a service key with `own`: first those on its host, then those on hosts with a
   * slot, and then the rest.
   */
  *#listOthers(own: HostInstance, local: readonly HostInstance[]): Generator<Instance> {
    const isPeer = ({ keys }: HostInstance): boolean => keys.some((key) => own.keys.includes(key));
    const turns = own.keys.flatMap((key) => this.#byKey.get(key) ?? []);
    const seen = new Set([own.host]);
    yield* local.filter((other) => other.id !== own.id && isPeer(other));
    for (const hosts of [turns.map(({ host }) => host), ...own.keys.map((key) => this.#deps.services.hostsOf(key))]) {
      for (const host of hosts) {
        if (seen.has(host)) continue;
        seen.add(host);
        const peers = this.#instancesOn(host).filter(isPeer);
        // This replica may not have read the report for which another replica granted a slot. Assume that the program
        // is restarting.
        const unread = this.#byHost
          .get(host)
          ?.find((turn) => own.keys.includes(turn.key) && !peers.some(({ id }) => id === turn.program));
        if (unread !== undefined && this.#deps.registry.get(host)?.status === 'active')
          yield {
            ...own,
            host,
            id: unread.program,
            state: 'restarting',
            hasTurn: true,
            isExcluded: this.#isExcluded(own, host),
          };
        yield* peers;
      }
    }
  }

  #isExcluded({ secrets }: HostInstance, host: string): boolean {
    return secrets.some(
      ({ rotation }) => rotation !== undefined && isRunning(rotation) && rotation.excluded.includes(host),
    );
  }

  #listWithAsked(entry: HostEntry, asked: readonly AskedTurn[]): HostInstance[] {
    return [...listInstances(this.#sources, entry), ...listAsked(this.#sources, entry, asked)];
  }

  #instancesOn(host: string): HostInstance[] {
    const entry = this.#deps.registry.get(host);
    return entry === undefined ? [] : listInstances(this.#sources, entry);
  }
}
