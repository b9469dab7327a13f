/** Runs `reencrypt` and `verify` of a connected unit. For a single key, the command sees the unit's files with only that key. */
import { NOT_ORDERED, type Reencryption, versionIn } from '@rollcall/core/internal/run';
import type { Clock, Log } from '@rollcall/core/ports';
import type { UnitConfig } from '@rollcall/protocol/internal/units';
import { type CommandRun, OrderedReencryption } from '@rollcall/run/internal/reencrypt';
import type { TokenFileState } from '../state/token-file-state.ts';
import type { Systemd } from './unit-ports.ts';

interface KeyPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly systemd: Pick<Systemd, 'runBeside'>;
}

/** One key of the unit. */
export interface UnitKey {
  readonly config: UnitConfig;
  readonly files: readonly TokenFileState[];
  /** The accepted version that the unit does not encrypt with. */
  readonly other: number | undefined;
  readonly order: number | undefined;
}

export class KeyCommands {
  readonly #ports: KeyPorts;
  readonly #keys = new Map<string, { key: UnitKey; readonly ordered: OrderedReencryption }>();

  constructor(ports: KeyPorts) {
    this.#ports = ports;
  }

  reportOf(secret: string): Reencryption {
    return this.#keys.get(secret)?.ordered.report ?? NOT_ORDERED;
  }

  /** Call often. One command of a unit runs at a time. */
  follow(secret: string, key: UnitKey, signal: AbortSignal): void {
    const known = this.#keys.get(secret) ?? {
      key,
      ordered: new OrderedReencryption(
        (run): Promise<boolean> => this.#run(secret, known.key, run, signal),
        () => this.#ports.clock.monotonic(),
      ),
    };
    known.key = key;
    this.#keys.set(secret, known);
    if ([...this.#keys.values()].some(({ ordered }) => ordered.isRunning)) return;
    void known.ordered.follow(key.order, key.other !== undefined);
  }

  async #run(secret: string, key: UnitKey, run: CommandRun, signal: AbortSignal): Promise<boolean> {
    const { log, systemd } = this.#ports;
    const [{ unit, [run.command]: script = '' }, isLogged] = [key.config, run.mayFail !== true];
    if (run.command === 'reencrypt') log.info('re-encrypting the data of a unit', { unit, of: secret });
    const status = await systemd.runBeside({ unit, script, contents: contentsOf(key, run), isLogged }, signal);
    if (status !== 0 && isLogged)
      log.warn(`the ${run.command} command of a unit failed; see journalctl -u 'rollcall-command-*'`, { unit });
    if (status === undefined) throw new Error('the command did not run to completion');
    return status === 0;
  }
}

/** Throws unless each file has both keys, because `reencrypt` needs them, and the rotation may have moved on. */
function contentsOf({ files, other }: UnitKey, { keys }: CommandRun): Map<string, Uint8Array> {
  const contents = new Map<string, Uint8Array>();
  for (const { path, inFile } of files) {
    if (inFile === undefined || other === undefined || inFile.holding !== inFile.wanted)
      throw new Error('a file does not contain the current keys');
    if (keys === 'both') continue;
    const content = inFile.contentWith(keys === 'staying' ? versionIn(inFile.wanted) : other);
    if (content === undefined) throw new Error('a file cannot be written with only one key');
    contents.set(path, content);
  }
  return contents;
}
