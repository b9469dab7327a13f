/** Asks for the data in a service's containers as seldom as possible, because the engine reads the whole image for that. */
import { isRunning } from '@rollcall/core/internal/units';
import type { Clock } from '@rollcall/core/ports';
import type { Obstacle } from '@rollcall/restarts/internal/units';
import type { Target } from '../../compose/compose-commands.ts';
import type { Question } from '../../units/unit-ports.ts';
import { listLayerData, type Reading } from './check-service.ts';

interface Listed {
  readonly cacheKey: string;
  readonly atMs: number;
  readonly obstacle: Obstacle | undefined;
}

const NAMED_PATHS = 3;
const OBSTACLE_LASTS_MS = 30_000;

export class LayerWatch {
  readonly #clock: Pick<Clock, 'monotonic'>;
  /** By unit. */
  readonly #listed = new Map<string, Listed>();

  constructor(clock: Pick<Clock, 'monotonic'>) {
    this.#clock = clock;
  }

  /** It asks when a rotation begins, before each restart, and until an obstacle has gone. */
  async findObstacle(target: Target, reading: Reading, question: Question): Promise<Obstacle | undefined> {
    const { config, files, mayRestart } = question;
    const [{ unit, discards = [] }, last] = [config, this.#listed.get(config.unit)];
    const isDue = files.some(({ name, holding, wanted }) => holding !== wanted || isOutdated(reading, name));
    const isRenewed = isDue && (mayRestart || !target.containers.some(isRunning));
    const cacheKey = JSON.stringify([
      discards,
      files.map(({ accepted }) => accepted),
      isRenewed && target.containers[0].Id,
    ]);
    const isOld = last?.obstacle !== undefined && this.#clock.monotonic() - last.atMs >= OBSTACLE_LASTS_MS;
    if (last?.cacheKey === cacheKey && !isOld) return last.obstacle;
    const obstacle = await listLayerData(target, reading, discards, NAMED_PATHS).then(
      (data): Obstacle | undefined =>
        data.length > 0 ? { problem: 'compose_data_at_risk', cause: `it contains ${data.join(', ')}` } : undefined,
      (): Obstacle => ({ problem: 'compose_unusable', cause: '`docker diff` fails for it, or lists too many files' }),
    );
    this.#listed.set(unit, { cacheKey, atMs: this.#clock.monotonic(), obstacle });
    return obstacle;
  }
}

function isOutdated({ outdated }: Reading, name: string): boolean {
  return outdated.some((file) => file.name === name);
}
