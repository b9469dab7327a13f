import { beforeEach, expect, it } from 'vitest';
import { PodStop } from './pod-stop.ts';

let nowMs = 0;
let seen: unknown[];
let stop: PodStop;

beforeEach(() => {
  seen = [];
  const pod = {
    linger: () => Promise.resolve().then(() => void seen.push('drained')),
    pass: (signal: unknown) => seen.push(signal),
    resume: () => seen.push('resumed'),
  };
  stop = new PodStop({ monotonic: () => nowMs }, pod, 30_000);
});

function isStoppingAfter(ms: number): boolean {
  nowMs += ms;
  stop.poll();
  return stop.isStopping;
}

it('drains once for the signals of a preStop hook and of the kubelet, and keeps their order', async () => {
  await Promise.all([stop.take('SIGQUIT'), stop.take('SIGTERM')]);
  expect(isStoppingAfter(3_600_000)).toBe(true);
  expect(seen).toEqual(['drained', 'SIGQUIT', 'SIGTERM']);
});

it('passes a repeated signal at once', async () => {
  await Promise.all([stop.take('SIGINT'), stop.take('SIGINT')]);
  expect(seen).toEqual(['SIGINT', 'drained', 'SIGINT']);
});

it('resumes if the program survives, and drains again for the real stop', async () => {
  await stop.take('SIGQUIT');
  expect([isStoppingAfter(29_000), isStoppingAfter(1_000)]).toEqual([true, false]);
  await stop.take('SIGUSR1');
  await stop.take('SIGTERM');
  expect(seen).toEqual(['drained', 'SIGQUIT', 'resumed', 'drained', 'SIGUSR1', 'drained', 'SIGTERM']);
});
