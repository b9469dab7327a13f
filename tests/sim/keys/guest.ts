/** A host that an operator connects and removes. It has a daemon with `--verify`, a managed file, and data of its own. */
import { approvePlaces } from '@rollcall/agent/internal/simulator';
import { decodeUtf8 } from '@rollcall/core/bytes';
import { findLostInFile } from '@rollcall/core/internal/managed-files';
import { mayLoseKey } from '@rollcall/core/internal/uses';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import { runUntil } from '../hidden-callers/scenario.ts';
import { Host } from '../restarts/host.ts';
import type { ManagedFile } from '../restarts/managed-files.ts';
import { areCurrent, type Instance, isHealthy, type Service } from '../restarts/services.ts';
import { type Observer, Wrapper } from '../restarts/wrapper.ts';
import type { World } from '../world.ts';
import { runKeyCommand, startJob } from './jobs.ts';
import { createFile, EARLIER_KEY, ENCRYPTS, parseFile } from './secrets.ts';
import type { Writings } from './writings.ts';

export const GUEST = 'guest-1';

const ignore = (): void => undefined;
/** The restart budget means nothing for a single instance. */
const UNOBSERVED: Observer = { onRestart: ignore, onStarted: ignore, onTaken: ignore, onEnded: ignore, onExit: ignore };

export class Guest {
  readonly host: Host;
  readonly #world: World;
  readonly #writings: Writings;
  readonly #instance: Instance;
  readonly #file: ManagedFile;

  /** Its file has the key that is current now. */
  constructor(world: World, writings: Writings) {
    [this.#world, this.#writings] = [world, writings];
    world.tokens?.kinds.set(GUEST, 'neither');
    const host = new Host(world, GUEST, [ENCRYPTS]);
    this.host = host;
    this.#file = createFile(ENCRYPTS, [this.#currentKey(), EARLIER_KEY]);
    host.managed.push(this.#file);
    host.isConnected = false;
    const service: Service = {
      ...{ name: 'archive', secrets: [ENCRYPTS], budget: '1', handover: 'overlaps' },
      ...{ bootMs: 200, stopMs: 50, restartAfterMs: undefined, instances: [] },
    };
    this.#instance = {
      ...{ name: `archive@${GUEST}`, service, host, wrapper: undefined, defect: undefined },
      keyCommands: { secret: ENCRYPTS, run: (run) => runKeyCommand(world, writings, host, run) },
    };
    writings.guest = this.#instance;
  }

  /** Resolves once the agent has the current version, and also `enabled`. */
  awaitAssignment(enabled?: number): Promise<void> {
    return runUntil(this.#world, 'the guest has its assignment', () => {
      const held = this.#held();
      const accepted = held?.accept.map(({ version }) => version) ?? [];
      return (
        held?.send === this.#world.snapshot.currentTokens.get(ENCRYPTS) && accepted.includes(enabled ?? held?.send ?? 0)
      );
    });
  }

  /** `service connect`, with the real choice of places and the real gate. Resolves to the version that made it refuse. */
  async connect(): Promise<number | undefined> {
    const assignment = this.#held() as Assignment;
    const content = Buffer.from(this.#file.text);
    const versions = [...assignment.accept, ...(assignment.refuse ?? [])].flatMap(({ version, value }) =>
      value instanceof SecretBytes ? { version, token: decodeUtf8(value.reveal()) ?? '' } : [],
    );
    const { copies } = approvePlaces(this.#file.config.path, content, assignment, {});
    const plan = { copies: copies.map((copy) => ({ ...copy, secret: ENCRYPTS })), withList: [] };
    const [lost] = findLostInFile({ secret: ENCRYPTS, versions, assignment }, plan, content);
    if (lost !== undefined && !mayLoseKey(assignment.mayEncrypt ? 'likely' : 'none', { by: 'connect' })) {
      this.#note('operator was refused: key_still_needed');
      return lost.version;
    }
    this.#configure(true);
    // The command waits for the agent before it restarts the unit.
    const isReady = (): boolean =>
      this.host.files.has(ENCRYPTS) && parseFile(this.#file.text)[0] === this.#currentKey();
    await runUntil(this.#world, 'the guest has its files', isReady);
    this.startDaemon();
    await this.awaitCurrent();
    this.#note('operator: service connect');
    return undefined;
  }

  /** `service remove`. The file keeps its keys, and its job goes on. */
  async remove(): Promise<void> {
    this.#instance.wrapper?.stop();
    await runUntil(this.#world, 'the daemon of the guest stops', () => this.host.wrappers.size === 0);
    this.#configure(false);
    this.host.files.clear();
    this.#note('operator: service remove');
  }

  /** `rollcall run --secret NAME -- COMMAND`, as the refusal advises. */
  async reencrypt(): Promise<void> {
    const beganAtMs = this.#world.scheduler.nowMs;
    let hasEnded = false;
    startJob(this.#world, this.#writings, this.host, ENCRYPTS, (key) => {
      this.#writings.reencrypt(this.host, key, beganAtMs);
      hasEnded = true;
    });
    await runUntil(this.#world, 'the guest has re-encrypted', () => hasEnded);
  }

  awaitCurrent(): Promise<void> {
    const instance = this.#instance;
    return runUntil(
      this.#world,
      'the guest uses the current key',
      () =>
        isHealthy(instance) &&
        instance.wrapper?.processes.every(({ versions }) => areCurrent(instance, versions)) === true &&
        this.host.files.get(ENCRYPTS)?.send === this.#world.snapshot.currentTokens.get(ENCRYPTS) &&
        parseFile(this.#file.text)[0] === this.#currentKey(),
    );
  }

  startDaemon(): void {
    this.#instance.wrapper ??= new Wrapper(this.#world, this.#instance, UNOBSERVED);
  }

  cutPower(): void {
    this.host.machine.isGone = true;
    this.host.machine.cutPower();
    this.#instance.wrapper?.exit(true);
  }

  #configure(isConnected: boolean): void {
    this.host.isConnected = isConnected;
    this.host.machine.crash();
    this.host.machine.start();
  }

  #held(): Assignment | undefined {
    return this.host.machine.state?.durable.assignments.get(ENCRYPTS);
  }

  #currentKey(): string {
    const { tokenVersions, currentTokens } = this.#world.snapshot;
    return tokenVersions.get(`${ENCRYPTS} ${currentTokens.get(ENCRYPTS)}`)?.text ?? '';
  }

  #note(event: string): void {
    this.#world.record(event);
    this.#world.coverage.note(event);
  }
}
