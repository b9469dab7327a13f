/** Gets client certificates for seeded hosts. They use many loopback addresses, because each address has a rate limit. */
import { Agent } from 'node:https';
import { createSecureContext } from 'node:tls';
import { encodeBase64url } from '@rollcall/core/bytes';
import { deriveHostKey, encodeToken } from '@rollcall/core/keys';
import { answerChallenge } from '@rollcall/core/seal';
import { generateP256KeyPair, systemRandom } from '@rollcall/hub/parts';
import type { CertificateAnswer, ChallengeAnswer } from '@rollcall/protocol';
import { createCertificateRequest, encodeCertificatePem } from '@rollcall/x509';
import { post } from '../reissue.ts';
import { firstRevision, hostIds, hostKey, master } from '../scale/seed.ts';

export type CertifiedHost = Awaited<ReturnType<typeof certify>>;

const ADDRESSES = 100;

export async function certifyFleet(port: number, size: number): Promise<CertifiedHost[]> {
  const waiting = hostIds(size).values();
  const hosts: CertifiedHost[] = [];
  const work = async (localAddress: string) => {
    const agent = new Agent({ port, localAddress, keepAlive: true, rejectUnauthorized: false });
    for (const host of waiting) hosts.push(await certify(agent, host));
    agent.destroy();
  };
  await Promise.all(Array.from({ length: ADDRESSES }, (_, at) => work(`127.0.1.${at + 1}`)));
  return hosts;
}

async function certify(agent: Agent, host: string) {
  const { privateKey } = generateP256KeyPair();
  const csr = createCertificateRequest(privateKey, host);
  const { challenge } = await post<ChallengeAnswer>(agent, '/v1/challenge', {
    host,
    purpose: 'certificate',
    suite: 'x-wing',
  });
  const subject = { purpose: 'certificate', csr, csrUse: 'client' } as const;
  const { id, answer } = answerChallenge(challenge, { host, hostKeys: [hostKey], subject });
  const proof = { id: encodeBase64url(id), answer: encodeBase64url(answer), csr: encodeBase64url(csr) };
  const body = { host, ...proof, use: 'client', sentAt: new Date().toISOString() };
  const { certificate } = await post<CertificateAnswer>(agent, '/v1/certificates', body);
  const cert = encodeCertificatePem(Buffer.from(certificate[0] ?? '', 'base64url'));
  return {
    context: createSecureContext({ cert, key: privateKey.export({ format: 'pem', type: 'pkcs8' }) }),
    authorization: `Bearer ${encodeToken('rcb', deriveHostKey(master, 'heartbeat', host, 1))}`,
    state: {
      host,
      instance: encodeBase64url(systemRandom(16)),
      seq: 0,
      hostKey: hostKey.public.fingerprint,
      held: { master: firstRevision },
      refused: [],
      agent: { version: '0.1.0' },
      startup: 'restored',
    },
  };
}
