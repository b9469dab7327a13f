/**
 * Represents one credential in the lifecycle suite. It provides the operator's actions on the credential, and the
 * checks that the cases in `cases.ts` share. Whatever is specific to a kind of credential is in its `Driver`.
 */
import type { PlanAnswer, RotationRow, RotationStatus, SecretRow } from '@rollcall/protocol';
import { expect } from 'vitest';
import { sleep, waitUntil, whileBlocked } from '../harness/wait-until.ts';
import type { Driver, Kind, Terms } from './driver.ts';
import type { World } from './world.ts';

/** The interval for polling the hub. Faster polling would cost more processor time than the rotations. */
const POLL_MS = 1_500;
/** The interval at which `whileInUse` tries the credential. It is also tried whenever a new phase is seen. */
const WATCH_MS = 2_000;

export class Credential {
  readonly kind: Kind;
  readonly driver: Driver;
  readonly world: World;
  readonly secret: string;
  /** Every value that has been in use. */
  readonly #seen = new Set<string>();
  /** Set by a case while the documentation allows requests to fail. */
  isInterrupted = false;
  #phase = 'none';

  constructor(kind: Kind, driver: Driver, world: World) {
    this.kind = kind;
    this.driver = driver;
    this.world = world;
    this.secret = driver.secret;
  }

  get = <T>(path: string): Promise<T> => this.world.fleet.ask<T>('GET', `/v1/${path}`);
  post = <T>(path: string, body?: object): Promise<T> => this.world.fleet.ask<T>('POST', `/v1/${path}`, body);
  /** Sends an action such as `advance` or `rollback` to the credential's rotation. */
  steer = (verb: string, body: object): Promise<unknown> => this.post(`rotations/${this.secret}/${verb}`, body);
  plan = (): Promise<PlanAnswer> => this.get(`secrets/${this.secret}/plan`);
  status = (): Promise<RotationStatus> => this.get(`rotations/${this.secret}`);

  /**
   * Returns the credential's row in the hub's list of secrets, or `undefined` if it is not listed. The certificate
   * authority and auth methods are never listed.
   */
  async show(): Promise<SecretRow | undefined> {
    return (await this.get<{ secrets: SecretRow[] }>('secrets')).secrets.find(({ name }) => name === this.secret);
  }

  async rotations(): Promise<RotationRow[]> {
    const { rotations } = await this.get<{ rotations: RotationRow[] }>('rotations');
    return rotations.filter(({ secret }) => secret === this.secret);
  }

  /** Returns the distinct values that the hosts use now, and remembers them for `expectSettled`. */
  async held(): Promise<string[]> {
    const values = new Set(await Promise.all(this.world.hosts.map(async (host) => this.driver.read(host))));
    for (const value of values) this.#seen.add(value);
    return [...values];
  }

  /**
   * Returns the value that the next rotation will disable. Asserts that it works now, so that its later refusal proves
   * something.
   */
  async outgoing(): Promise<string> {
    const value = (await this.driver.outgoing?.()) ?? (await this.held())[0] ?? '';
    await this.expectWorks(value, true);
    return value;
  }

  /** Starts a rotation. */
  start(terms: Terms = {}): Promise<unknown> {
    return this.driver.start?.(terms) ?? this.post('rotations', { secret: this.secret, ...terms });
  }

  /** Starts a rotation, and advances it until it is done. */
  async rotate(): Promise<void> {
    await this.start();
    await this.advanceTo('done');
  }

  advanceTo(phase: RotationRow['phase']): Promise<RotationStatus> {
    return this.advanceUntil(`is in ${phase}`, ({ rotation }) => rotation.phase === phase);
  }

  /** Advances each phase as soon as the hub allows it, until the status satisfies `isThere`. Returns that status. */
  advanceUntil(what: string, isThere: (status: RotationStatus) => boolean): Promise<RotationStatus> {
    return this.#follow(what, isThere, async ({ rotation: { phase }, blockers, advancesAutomatically }) => {
      if (this.kind.declaredAs === 'master_key') {
        if (phase === 'observe') await this.steer('retire', { now: true, exclude: [] });
      } else if (blockers.length === 0 && !advancesAutomatically) {
        await this.steer('advance', { from: phase });
      }
    });
  }

  /** Waits until the hub has moved the rotation to this phase, without advancing it. */
  reach(phase: RotationRow['phase']): Promise<RotationStatus> {
    return this.#follow(`reaches ${phase}`, ({ rotation }) => rotation.phase === phase);
  }

  /**
   * Polls until `probe` returns a truthy value, for at most three minutes, and tolerates the errors in `refusals`. A
   * failure includes the credential's state and the last log lines.
   */
  async until<T>(
    what: string,
    probe: () => Promise<T | false | undefined>,
    refusals: readonly string[] = [],
  ): Promise<T> {
    try {
      return await waitUntil(`${this.secret} ${what}`, probe, { refusals, everyMs: POLL_MS, withinMs: 180_000 });
    } catch (error) {
      const state = JSON.stringify([await this.status().catch(String), await this.show().catch(String)]);
      throw new Error(`${(error as Error).message}\n${state}\n${this.world.fleet.story()}`);
    }
  }

  /** Sleeps until that time. Meanwhile, the credential is not tried, which saves processor time. */
  async idleUntil(time: Date): Promise<void> {
    this.isInterrupted = true;
    await sleep(time.getTime() - Date.now());
    this.isInterrupted = false;
  }

  /** Repeats assertions until they hold. */
  async eventually(what: string, check: () => Promise<unknown>): Promise<void> {
    await this.until(what, () => check().then(() => true), ['AssertionError']);
  }

  /**
   * Asserts that every system that checks the value accepts it, or that every one refuses it if `isExpected` is false.
   */
  async expectWorks(value: string, isExpected: boolean): Promise<void> {
    const verdicts = new Set(await this.driver.works(value));
    expect([...verdicts], `the value is ${isExpected ? 'accepted' : 'refused'} everywhere`).toEqual([isExpected]);
  }

  /**
   * Asserts that the values that hosts use work, that no earlier value works or remains in the other system, and that
   * the hub reports no problem.
   */
  async expectSettled(): Promise<void> {
    const held = await this.held();
    for (const value of [...this.#seen]) await this.expectWorks(value, held.includes(value));
    await this.eventually('is settled', async () => {
      if (this.driver.remaining) expect(await this.driver.remaining(), 'values in the other system').toBe(1);
      const { ahead, unreported, unconfirmed, ending, issuer, versions } = (await this.show()) ?? {};
      expect(JSON.stringify({ ahead, unreported, unconfirmed, ending, problem: issuer?.problem })).toBe('{}');
      // An expired master key stays `previous` until the next rotation.
      const unexpired = versions?.filter(
        ({ verifyUntil }) => verifyUntil === null || Date.parse(verifyUntil) > Date.now(),
      );
      const states = unexpired?.flatMap(({ state }) => (state === 'disabled' || state === 'destroyed' ? [] : state));
      if (states) expect(states).toEqual(['current']);
    });
  }

  /** Marks the end of a permitted interruption. From now on, a refused value fails the case. */
  expectNoOutage(): void {
    this.isInterrupted = false;
  }

  /** Runs the action, and meanwhile keeps trying the values that the hosts use. Fails if one was ever refused. */
  async whileInUse(action: () => Promise<void>): Promise<void> {
    this.expectNoOutage();
    const failures = new Set<string>();
    const ended = new AbortController();
    const using = (async () => {
      while (!ended.signal.aborted) {
        await this.#use().catch((error: unknown) => failures.add(String(error)));
        await sleep(WATCH_MS);
      }
    })();
    try {
      await action();
    } finally {
      ended.abort();
      await using;
    }
    expect([...failures]).toEqual([]);
  }

  /**
   * Tries the values that the hosts use, and throws if one is refused. Ignores failures during a permitted
   * interruption, and if the set of hosts changed meanwhile.
   */
  async #use(): Promise<void> {
    if (this.isInterrupted) return;
    const { hosts } = this.world;
    try {
      for (const value of await this.held()) {
        // On a slow machine, the host may have switched to a newer value since this one was read.
        if ((await this.driver.works(value)).includes(false) && (await this.held()).includes(value))
          throw new Error(`a value in use was refused; the last phase was ${this.#phase}`);
      }
    } catch (error) {
      if (!this.isInterrupted && hosts === this.world.hosts) throw error;
    }
  }

  /**
   * Polls the rotation until its status satisfies `isThere`, and calls `act` after each other poll. If the hub asks for
   * a version to be revoked by hand, lets the driver do so.
   */
  #follow(
    what: string,
    isThere: (status: RotationStatus) => boolean,
    act?: (status: RotationStatus) => Promise<void>,
  ): Promise<RotationStatus> {
    const step = async () => {
      const status = await this.status();
      if (status.rotation.phase !== this.#phase) {
        this.#phase = status.rotation.phase;
        await this.#use();
      }
      if (isThere(status)) return status;
      for (const { code, version = 0 } of status.blockers) if (code === 'revoke_by_hand') this.driver.revoke?.(version);
      await act?.(status);
      return false;
    };
    return this.until(what, step, whileBlocked.refusals);
  }
}
