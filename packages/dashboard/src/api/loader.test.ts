import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { windowBrowser } from '../adapters/window-browser.ts';
import { createLoader, type Loader } from './loader.ts';

let startsMs: number[];
let loader: Loader;

/** Each request takes 100 ms, and the first begins at 0. */
beforeEach(() => {
  vi.useFakeTimers({ now: 0 });
  startsMs = [];
  loader = createLoader(windowBrowser, () => {
    startsMs.push(Date.now());
    return new Promise((resolve) => setTimeout(resolve, 100));
  });
  loader.loadNow();
});
afterEach(() => vi.useRealTimers());

it.each([
  ['does not load again without a reason', [], [0]],
  ['merges live updates, and pauses before them', ['loadSoon', 'loadSoon'], [0, 500]],
  ['lets input wait only for the running request', ['loadNow', 'loadSoon'], [0, 100]],
  ['loads nothing after it was stopped', ['loadNow', 'stop'], [0]],
] as const)('%s', async (_, calls, expected) => {
  for (const call of calls) loader[call]();
  await vi.runAllTimersAsync();
  expect(startsMs).toEqual(expected);
});
