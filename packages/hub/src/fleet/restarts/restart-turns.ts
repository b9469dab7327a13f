/**
 * Grants and ends the turns of programs to restart, by the rules in `core/rotation/pacing/restarts.ts`. A turn is a row
 * for each service key of its program. Only a transaction grants one, so an outdated cache can delay a restart, but not
 * allow one too many.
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

interface Turn {
  readonly row: string;
  readonly key: string;
  readonly host: string;
  readonly program: string;
}

const LARGE_SERVICE = 50;
const OBSTACLE_KEPT_MS = 1_000;

export async function createRestartTurns(deps: Deps): Promise<RestartTurns> {
  const turns = new RestartTurns(deps);
  await turns.reload();
  return turns;
}

export class RestartTurns {
  readonly #deps: Deps;
  readonly #sources: InstanceSources;
  #byHost: ReadonlyMap<string, readonly Turn[]> = new Map();
  #byKey: ReadonlyMap<string, readonly Turn[]> = new Map();
  #ended = 0;
  /** By service and terms: what a waiting instance of a large service has just found. */
  readonly #obstacles = new Map<string, Instance>();
  #obstaclesUntilMs = 0;

  constructor(deps: Deps) {
    const startedMs = deps.clock.monotonic();
    const isHubNew = (): boolean => deps.clock.monotonic() - startedMs < limits.tokenFileReloadTimeoutMaxMs;
    this.#deps = deps;
    this.#sources = { ...deps, isHubNew, hasTurn: (host, program) => this.hasTurn(host, program) };
  }

  /**
   * The programs that a host may restart now, after its report was recorded. Returns a promise only if a turn begins or
   * ends. The programs in `held` get no new turn.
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

  /** According to the cache, like all methods below. */
  hasTurn(host: string, program?: string): boolean {
    return this.#byHost.get(host)?.some((turn) => program === undefined || turn.program === program) === true;
  }

  /** The instance on another host that keeps a program of this token file from restarting. */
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

  /** For each asked turn that must wait, the host that it waits for. */
  listHolders(entry: HostEntry, asked: readonly AskedTurn[]): { readonly id: string; readonly host: string }[] {
    const local = this.#listWithAsked(entry, asked);
    return local.flatMap((own) => {
      const host = own.isAsked && !own.hasTurn ? this.#findObstacle(own, local)?.host : undefined;
      return host === undefined ? [] : { id: own.id, host };
    });
  }

  /** The programs of a host that await a turn with a pending edit, while no other instance of a service of theirs is up. */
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

  /** The programs that have not come back in their turn. */
  listFailed(): HostInstance[] {
    return [...this.#byHost.keys()].flatMap((host) => this.#instancesOn(host).filter(hasFailed));
  }

  /** Whether such a program reads this token file of a host. `who` is the host, or `HOST/TOKEN_FILE`. */
  hasFailedAt(secret: string, { who, tokenFile = '' }: { readonly who: string; readonly tokenFile?: string }): boolean {
    const [host = '', name = tokenFile] = who.split('/');
    const reads = ({ tokenFiles, keys }: HostInstance): boolean =>
      tokenFiles.includes(name) && keys.some((key) => key.startsWith(`${secret} `));
    return this.hasTurn(host) && this.#instancesOn(host).filter(hasFailed).some(reads);
  }

  /** Increases when a turn has ended. */
  readonly countEnded = (): number => this.#ended;

  /** The hosts that are worth waking then: for each service, as many waiting ones as its budget could admit. */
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

  async reload(from: Db = this.#deps.db): Promise<void> {
    const rows = await from.selectFrom('restart_turns').selectAll().execute();
    const turns = rows.map(({ token_file: row, host }): Turn => {
      // Before 0.5, a row had only the secret and the token file, which also names its service and its program.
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

  #decide(
    entry: HostEntry,
    held: readonly string[],
    asked: readonly AskedTurn[],
  ): { granted: HostInstance[]; added: HostInstance[]; ended: Turn[] } {
    // A restart that has begun must count, even if the hub has lost its turn or a deadline has replaced it.
    const local = this.#listWithAsked(entry, asked).map((own) => ({
      ...own,
      hasTurn:
        own.state === 'restarting' || own.state === 'lost' || (own.hasTurn && !own.isBack && own.state !== 'stopped'),
    }));
    const granted: HostInstance[] = [];
    const shareTurn = (own: HostInstance): void => {
      for (const tied of listTied(own, local)) local[local.indexOf(tied)] = { ...tied, hasTurn: true };
    };
    for (const own of local.filter(({ hasTurn }) => hasTurn)) shareTurn(own);
    for (const [at, own] of local.entries()) {
      if ((held.includes(own.id) && !own.hasTurn) || !this.#mayRestart(own, local)) continue;
      granted.push(own);
      local[at] = { ...own, hasTurn: true };
      shareTurn(own);
    }
    // This also ends the turns of programs that were stopped or removed, which will never report that they are back.
    const lasts = ({ program }: Turn): boolean => local.some(({ id, hasTurn }) => id === program && hasTurn);
    const ended = (this.#byHost.get(entry.id) ?? []).filter((turn) => !lasts(turn));
    const isNew = ({ id, hasTurn, keys }: HostInstance): boolean =>
      hasTurn && keys.length > 0 && !this.hasTurn(entry.id, id);
    return { granted, added: local.filter(isNew), ended };
  }

  /** Whether a new restart may begin. A running restart needs no permission, but a newer version can cause another one. */
  #mayRestart(own: HostInstance, local: readonly HostInstance[]): boolean {
    if ((own.isAsked && own.hasTurn) || own.cutover === 'together') return true;
    // A turn ends with the current assignment, so a host that cannot store it would keep the turn.
    if (!own.isBehind || !(own.hasTurn || own.isReportCurrent)) return false;
    // The hub may have lost the turn of a program that such an agent does not report.
    if (own.isInferred && !own.hasTurn && this.#sources.isHubNew()) return false;
    const nowMs = this.#deps.clock.now();
    const { heartbeatMs } = this.#deps.settings;
    if (isLastMoment(own, own.secrets, nowMs, heartbeatMs)) return !this.#hasFailedPeer(own);
    if (own.cutover === 'withheld') return false;
    if (!own.hasTurn && awaitsOtherSecret(own.secrets, nowMs, heartbeatMs)) return false;
    return this.#findGroupObstacle(own, local) === undefined;
  }

  /** A new turn also needs room in the budget of each connected unit that systemd restarts together with `own`. */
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

  #findObstacle(own: HostInstance, local: readonly HostInstance[] = this.#instancesOn(own.host)): Instance | undefined {
    const size = own.keys.reduce((sum, key) => sum + this.#deps.services.sizeOf(key), 0);
    const find = (): Instance | undefined =>
      findRestartObstacle(own, { others: this.#listOthers(own, local), size, batch: own.batch });
    if (size < LARGE_SERVICE || own.hasTurn || own.isAsked || own.state !== 'up') return find();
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
        // This replica may not have read the report for which another one has granted the turn.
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
