import { expect, it } from 'vitest';
import { done } from '../fixtures/answers.fixture.ts';
import { transcript } from '../fixtures/transcript.fixture.ts';

const at = done.rotation.startedAt;
const job = { version: 1, verifier: 'issuer:db-1', address: '10.0.0.7', userAgent: '', host: null, count: 1 };

it.each([false, true])('offers to enable a version only if that helps (it was valid: %s)', async (isVersionValid) => {
  const showRotation = { ...done, refusedCallers: [{ ...job, since: at, lastAt: at, isVersionValid }] };
  const { stdout } = await transcript(['rotation', 'status', 'db'], { answers: { showRotation } });
  expect(stdout).toContain('at 10.0.0.7');
  expect([stdout.includes('earlier password'), stdout.includes('secret enable')]).toEqual([
    isVersionValid,
    !isVersionValid,
  ]);
});
