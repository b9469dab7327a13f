import { answerChallenge, generateHostKey, verifyAnswer } from '@rollcall/core/seal';
import { generateP256KeyPair, systemRandom } from '@rollcall/protocol/adapters/random';
import { createCertificateRequest, verifyCertificateRequest } from '@rollcall/x509';
import { expect, it, vi } from 'vitest';
import { CHALLENGE_BATCH, createChallengeThread } from './challenge-thread.ts';

const key = generateHostKey(systemRandom);
const subject = { purpose: 'jwt', use: 'caller', audience: 'api' } as const;

function setUp() {
  const random = vi.fn(systemRandom);
  const warn = vi.fn();
  const { runChallengeJob: run, verifyCsr } = createChallengeThread(random, { warn });
  const prove = async (host: string, recipient = key.public.bytes) => {
    const nonce = systemRandom(32);
    const challenge = await run({ host, purpose: 'jwt', recipient, id: systemRandom(8), nonce });
    const { answer } = answerChallenge(challenge, { host, hostKeys: [key], subject });
    expect(verifyAnswer(answer, { nonce, host, subject })).toBe(subject);
  };
  const burst = (count: number) => Promise.all(Array.from({ length: count }, (_, at) => prove(`web-${at}`)));
  return { random, warn, prove, burst, verifyCsr };
}

it('leaves the event loop only for a burst, and gives each host its own challenge', async () => {
  const { random, warn, burst } = setUp();
  await burst(2);
  expect(random).toHaveBeenCalledTimes(2);
  await burst(2 * CHALLENGE_BATCH + 1);
  expect(random).toHaveBeenCalledTimes(2);
  expect(warn).not.toHaveBeenCalled();
});

it('answers the other hosts if one job ends the thread', async () => {
  const { warn, prove, burst } = setUp();
  await Promise.all([
    expect(prove('db-1', Uint8Array.of(1))).rejects.toMatchObject({ code: 'malformed_key' }),
    burst(2 * CHALLENGE_BATCH),
  ]);
  await burst(CHALLENGE_BATCH);
  expect(warn).toHaveBeenCalledOnce();
});

it('gives each certificate request its own key, and refuses a forged one without ending the thread', async () => {
  const { warn, verifyCsr } = setUp();
  const create = () => createCertificateRequest(generateP256KeyPair().privateKey, 'web');
  const csr = create();
  const valid = Array.from({ length: CHALLENGE_BATCH }, create);
  const forged = verifyCsr(csr.with(-1, Number(csr.at(-1)) ^ 1)).catch((error: unknown) => error);
  expect(await Promise.all(valid.map(verifyCsr))).toEqual(valid.map(verifyCertificateRequest));
  expect(await forged).toMatchObject({ code: 'malformed_certificate_request' });
  expect(warn).not.toHaveBeenCalled();
});
