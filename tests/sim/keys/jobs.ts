/** Processes that keep the keys with which they started: jobs, and the commands `--reencrypt` and `--verify`. */
import { CLAIM_IDS } from '@rollcall/core/internal/run';
import type { Token } from '@rollcall/run/internal/credentials';
import { type CommandRun, chooseToken, holdingOfToken } from '@rollcall/run/internal/supervisor';
import type { Claimant, Host } from '../restarts/host.ts';
import type { World } from '../world.ts';
import { ENCRYPTS } from './secrets.ts';
import { keysOfProcess, type Writings } from './writings.ts';

export function startJob(
  world: World,
  writings: Writings,
  host: Host,
  secret: string,
  onEnd?: (key: Token) => void,
): void {
  const { dice, scheduler } = world;
  const key = chooseToken(host.files.get(secret)) as Token;
  const holder = { name: `a job on ${host.name}`, host, secret, keys: keysOfProcess(host, secret, key) };
  const claim = { kind: 'holds', version: holdingOfToken(key), id: dice.below(CLAIM_IDS) } as const;
  const claimant: Claimant = { claimsOn: (of) => (of === secret ? [claim] : []), notice: () => undefined };
  writings.others.add(holder);
  host.wrappers.add(claimant);
  scheduler.after(dice.between(100, onEnd ? 15_000 : dice.pick([2_000, 200_000])), 'a job ends', () => {
    writings.others.delete(holder);
    host.wrappers.delete(claimant);
    host.notice();
    onEnd?.(key);
  });
}

export function runKeyCommand(
  world: World,
  writings: Writings,
  host: Host,
  { command, keys }: CommandRun,
): Promise<boolean> {
  const beganAtMs = world.scheduler.nowMs;
  const judge = (key: Token): boolean => {
    if (command === 'verify') return writings.isReadableWith(host, keys === 'staying' ? key : key.other);
    const fixed = world.knobs.choices.reencryptions?.find(
      (one) => !world.coverage.counts.has(`a re-encryption ${one}`),
    );
    const outcome = world.faultsStopped
      ? 'succeeded'
      : (fixed ?? world.dice.pick(['succeeded', 'failed', 'missed data']));
    world.record(`a re-encryption on ${host.name} ${outcome}`);
    world.coverage.note(`a re-encryption ${outcome}`);
    if (outcome === 'succeeded') writings.reencrypt(host, key, beganAtMs);
    return outcome !== 'failed';
  };
  return new Promise((resolve) => startJob(world, writings, host, ENCRYPTS, (key) => resolve(judge(key))));
}
