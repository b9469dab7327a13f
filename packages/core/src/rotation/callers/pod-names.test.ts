import { expect, it } from 'vitest';
import type { Rotation } from '../model/phases.ts';
import { historyOf } from './history.ts';
import { PodNames } from './pod-names.ts';
import { findUnsettled, isToBlame } from './settle.ts';

const MINUTE = 60_000;
const rotation = { id: 'r', from: 1, to: 2, phase: 'observe', phaseStartedAtMs: 10 * MINUTE } as Rotation;

it.each([
  ['job', 9, 'api', 'settled'],
  ['cronjob', 9, 'api', 'awaited'],
  ['job', 11, 'api', 'blamed'],
  ['job', 9, 'copy', 'blamed'],
])(
  'a %s from minute %i that reads the Secret %s, and calls after the switch, is %s',
  (kind, from, secret, expected) => {
    const pod = {
      id: 'a',
      address: '10.0.0.1',
      workload: `shop/${kind}/report`,
      fromMs: from * MINUTE,
      untilMs: 21 * MINUTE,
      reads: [secret],
    };
    const directory = { id: '1', namespaces: ['shop'], pods: [pod] };
    const pods = new PodNames([{ directory, untilMs: Infinity, stores: ['kubernetes://shop/api'] }]);
    const terms = {
      rotation,
      pods,
      isUnattended: true,
      delayMs: 0,
      nowMs: 30 * MINUTE,
      quietWindowMs: 60 * MINUTE,
      heartbeatMs: 10_000,
    };
    const call = {
      address: pod.address,
      userAgent: 'curl/8',
      host: null,
      verifier: 'api-1/api',
      version: 1,
      atMs: 20 * MINUTE,
    };
    const verdicts = findUnsettled([historyOf(pods.caller(call), terms, rotation)], terms).map((one) =>
      isToBlame(one, terms) || one.untilMs === undefined ? 'blamed' : 'awaited',
    );
    expect(verdicts[0] ?? 'settled').toBe(expected);
  },
);
