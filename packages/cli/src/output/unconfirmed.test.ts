import { expect, it } from 'vitest';
import { switching } from '../fixtures/answers.fixture.ts';
import { at, transcript } from '../fixtures/transcript.fixture.ts';

const terms = { auto: 'off' as const, batch: 1, deadline: null };
const rotation = { ...switching.rotation, secret: 'fleet', terms, phase: 'done' as const };

async function shown(changes: Partial<typeof switching>): Promise<string> {
  const showRotation = { ...switching, rotation, blockers: [], ...changes };
  const { stdout } = await transcript(['rotation', 'status', 'fleet'], { answers: { showRotation } });
  return stdout.replace(/\s+/g, ' ');
}

it('names the hosts that may still accept the old version of a finished rotation', async () => {
  const text = await shown({ unconfirmed: [{ secret: 'fleet', version: 3, hosts: ['a', 'b'] }] });
  expect(text).toContain('done, 2 hosts unconfirmed');
  expect(text).toContain('3 is no longer accepted by the hub');
  expect(text).toContain('reject fleet version 3, and may still accept it: a, b.');
  expect(await shown({})).not.toContain('confirmed');
});

it('does not claim that a host refused a caller, or offer to enable a leaked version', async () => {
  const seen = { address: '10.0.0.9', userAgent: 'cron/1', host: null, count: 1, since: at(-9), lastAt: at(-9) };
  const caller = { ...seen, version: 3, verifier: 'c' };
  const text = await shown({ refusedCallers: [{ ...caller, isLeaked: true }] });
  expect(text).toContain('cron/1 at 10.0.0.9 sent version 3 to c 1 time');
  expect(text).not.toMatch(/refused|secret enable/);
  expect(await shown({ refusedCallers: [caller] })).toContain('secret enable');
});
