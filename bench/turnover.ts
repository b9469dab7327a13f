/** Compares a fresh hub with one through which 100,000 ephemeral hosts have passed. Both have 1,000 live hosts. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startProcess } from './heartbeat/process.ts';
import { atLeast, atMost, type BenchResult, figure, median } from './measure.ts';
import type { TurnoverAnswers } from './turnover/hub.ts';

const ROUNDS = 21;

/** A whole life takes three commits, so only `complete` hosts have one. The others join and leave in bulk. */
export async function benchTurnover({ alive = 1_000, gone = 100_000, complete = 1_000 } = {}): Promise<BenchResult[]> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-turnover-'));
  const start = (name: string) => startProcess<TurnoverAnswers>('../turnover/hub.js', [join(dir, name)], undefined);
  const fresh = start('fresh');
  const worn = start('worn');
  try {
    await Promise.all([fresh.ask('join', alive), worn.ask('join', alive)]);
    const livesPerSecond = await worn.ask('comeAndGo', complete);
    await worn.ask('comeAndGoInBulk', gone - complete);
    const ratios: number[] = [];
    for (let round = 0; round < ROUNDS; round += 1)
      ratios.push((await worn.ask('heartbeats')) / (await fresh.ask('heartbeats')));
    const before = await fresh.ask('sizes');
    const after = await worn.ask('sizes');
    return [
      atLeast('turnover.heartbeats', median(ratios), '× the rate of a fresh hub', 0.8),
      atMost('turnover.memory', after.liveBytes / before.liveBytes, '× the live memory of a fresh hub', 1.2),
      atMost('turnover.trust-record', after.recordedHosts, 'hosts in the trust record', 0),
      figure('turnover.lives', livesPerSecond, 'hosts/s that join, report and leave'),
    ];
  } finally {
    await Promise.all([fresh.end(), worn.end()]);
    rmSync(dir, { recursive: true, force: true });
  }
}
