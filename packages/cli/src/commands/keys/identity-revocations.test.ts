import { expect, it, vi } from 'vitest';
import { formatKnownSecrets } from '../fleet/host-evict.ts';
import { withRevocationProgress } from './identity-revocations.ts';

it.each([
  [['outdated', 'reloading', 'current'], 2, 'has reached 1 of 1 host.'],
  [['outdated'], 8, 'web-1: has not confirmed the list yet'],
  [['offline'], 0, 'web-1: offline'],
])('for a host that is %j, waits %i times', async (states, waits, line) => {
  const sleep = vi.fn();
  const call = async () => {
    const state = states[sleep.mock.calls.length] ?? states[0];
    const lacking = state === 'current' ? [] : [{ host: 'web-1', state }];
    return { current: 1 - lacking.length, lacking, omitted: 0, isCrlCurrent: true };
  };
  const verb = withRevocationProgress({ run: async () => ({ json: {}, text: [] }) } as never, () => true);
  const context = { global: {}, view: { width: 80 }, io: { clock: { sleep } }, hub: () => ({ call }) };
  const { text } = await verb.run(context as never, [], {});
  expect(text.join('\n')).toContain(line);
  expect(sleep).toHaveBeenCalledTimes(waits);
});

const until = '2027-01-01T00:00:00Z';

it.each([
  [{ lostCertificatesUntil: until }, 'certificates that it issued to web-1 after that backup'],
  [{}, 'certificates that were lost in the restore'],
])('names the step for lost certificates once, for %j', async (lost, words) => {
  const json = { host: 'web-1', heldSecrets: [], ...lost };
  const view = { width: 1_000, nowMs: 0, style: { warn: String } };
  const run = async () => ({ json, text: formatKnownSecrets(json as never, view as never) });
  const call = async () => ({ current: 1, lacking: [], omitted: 0, isCrlCurrent: true, incompleteUntil: until });
  const verb = withRevocationProgress({ run } as never, () => true);
  const { text } = await verb.run({ global: {}, view, hub: () => ({ call }) } as never, [], {});
  expect(text.join()).toContain(words);
  expect(text.filter((line) => line.includes('rollcall authority rotate'))).toHaveLength(1);
});
