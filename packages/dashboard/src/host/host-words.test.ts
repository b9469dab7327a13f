import type { DependentRow } from '@rollcall/protocol/internal/dependents';
import { expect, it } from 'vitest';
import { describeAccepted } from './host-words.ts';

const service = { secret: 'fleet', kind: 'service', name: 'api', host: 'web-1', pool: null } as const;

it.each<[DependentRow['health'], string | null, number[] | null, string]>([
  ['healthy', null, [10, 9], 'versions 9 and 10'],
  ['failing', 'version_rejected', [], 'no version'],
  ['failing', 'any_token_accepted', [1], 'any token'],
  ['failing', 'service_unreachable', [], 'unknown'],
  ['unknown', 'host_offline', [1], 'version 1 when last probed'],
  ['unknown', 'probe_missing', null, 'unknown'],
])('a service that is %s (%s) with the probe %j accepts: %s', (health, problem, accepts, words) => {
  const other = { secret: 'fleet', service: 'other', accepts: [7] };
  const probes = accepts === null ? [other] : [other, { ...other, service: 'api', accepts }];
  expect(describeAccepted({ ...service, health, problem }, probes)).toBe(words);
});
