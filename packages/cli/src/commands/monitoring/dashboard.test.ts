import { expect, it } from 'vitest';
import { at, transcript } from '../../fixtures/transcript.fixture.ts';

it.each([
  ['http://127.0.0.1:7446/#sign-in=code', true],
  ['https://rollcall.example.org/#sign-in=code', false],
])('rollcall dashboard prints only %s to standard output; suggests a tunnel: %s', async (url, hasTunnel) => {
  const { stdout, stderr } = await transcript(['dashboard'], {
    answers: { createSignInLink: { url, expiresAt: at(600) } },
  });
  expect(stdout).toBe(`${url}\n`);
  expect(stderr.includes('ssh -N -L 7446:127.0.0.1:7446')).toBe(hasTunnel);
});
