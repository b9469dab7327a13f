/** The time of each test file. A run updates `reports/test-times.tsv`, and `tests/times.tsv` is a committed copy. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Reporter, TestModule, Vitest } from 'vitest/node';

export interface FileTime {
  readonly seconds: number;
  readonly processorSeconds: number;
}

export function readTimes(file: string): Map<string, FileTime> {
  const rows = (existsSync(file) ? readFileSync(file, 'utf8') : '').matchAll(/^([\d.]+)\t([\d.]+)\t(.+)$/gm);
  return new Map(
    [...rows].map(([, seconds, used, path = '']) => [
      path,
      { seconds: Number(seconds), processorSeconds: Number(used) },
    ]),
  );
}

// biome-ignore lint/style/noDefaultExport: Vitest loads the default export of a reporter.
export default class RecordTimes implements Reporter {
  #root = '';

  onInit({ config }: Vitest): void {
    this.#root = config.root;
  }

  onTestRunEnd(modules: readonly TestModule[]): void {
    const file = join(this.#root, 'reports/test-times.tsv');
    const times = readTimes(file);
    for (const module of modules) {
      const { duration, collectDuration } = module.diagnostic();
      const processorSeconds = (module.meta().processorMs ?? 0) / 1000;
      times.set(module.relativeModuleId, { seconds: (duration + collectDuration) / 1000, processorSeconds });
    }
    const rows = [...times]
      .sort(([a], [b]) => a.localeCompare(b, 'en'))
      .map(([path, time]) => `${time.seconds.toFixed(1)}\t${time.processorSeconds.toFixed(1)}\t${path}\n`);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, ['seconds\tprocessor seconds\tfile\n', ...rows].join(''));
  }
}
