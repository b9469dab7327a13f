/** Keeps the time of the tests constant as releases add up. */
import type { Release } from '../harness/previous-release.ts';
import { sample } from '../harness/sweep.ts';

/** The newest release and `older` others. A full sweep takes all. */
export function sampleReleases(releases: readonly Release[], older: number = 1): readonly Release[] {
  return [...sample(releases.slice(0, -1), older), ...releases.slice(-1)];
}
