/**
 * Compares joins by JWT with joins by join token, on an SQLite file. TLS and HTTP would cost both the same, and are left
 * out. A JWT also registers the host, which `host add` has done beforehand for a token.
 */
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { encodeBase64url, utf8 } from '@rollcall/core/bytes';
import { joinKey, joinProof, parseJoinToken } from '@rollcall/core/keys';
import { generateHostKey } from '@rollcall/core/seal';
import { addHost, addPool, createJwtJoin, type Hub, joinHost, systemRandom as random } from '@rollcall/hub/parts';
import type { JoinBody, JwtJoinBody } from '@rollcall/protocol';
import { atLeast, type BenchResult, cpuMs, figure, median } from './measure.ts';
import { createFleet } from './mtls/fleet.ts';

const JOINS_PER_ROUND = 25;
const WARM_UP_ROUNDS = 8;
const from = '127.0.0.1';
const issuer = 'https://issuer.example';
const operator = { id: 'bench', kind: 'operator', authMethod: 'unix-socket', verified: false } as const;

export async function benchJwtJoin(count = 40): Promise<BenchResult[]> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  const { hub } = await createFleet(dir, 0);
  try {
    const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
    const jwks = JSON.stringify({ keys: [publicKey.export({ format: 'jwk' })] });
    const rule = {
      issuer,
      audience: 'bench',
      jwks,
      claims: [{ claim: 'sub', values: ['vm-*'] }],
      instanceClaims: ['sub'],
    };
    await addPool(hub, 'web', { maxHosts: count * JOINS_PER_ROUND, jwt: rule }, operator);
    const joinByJwt = createJwtJoin(hub);
    const rounds = [];
    for (let round = 0; round < count; round += 1) {
      const names = Array.from({ length: JOINS_PER_ROUND }, (_, at) => `vm-${round}-${at}`);
      const withTokens: JoinBody[] = [];
      for (const name of names) withTokens.push(await prepareToken(hub, name));
      const withJwts = names.map((name) => prepareJwt(privateKey, name));
      const token = await measure(() => withTokens.map((body) => joinHost(hub, body, from)));
      const jwt = await measure(() => withJwts.map((body) => joinByJwt(body, from)));
      if (round >= WARM_UP_ROUNDS) rounds.push({ token, jwt });
    }
    return [
      figure('jwt-join.token_per_second', median(rounds.map(({ token }) => token.rate)), '1/s, by join token'),
      atLeast(
        'jwt-join.of_token',
        median(rounds.map(({ token, jwt }) => jwt.rate / token.rate)),
        'of it, by RS256 JWT',
        0.7,
      ),
      figure(
        'jwt-join.of_token_by_cpu',
        median(rounds.map(({ token, jwt }) => token.usedMs / jwt.usedMs)),
        'of it, per processor time',
      ),
    ];
  } finally {
    await hub.db.destroy();
    rmSync(dir, { recursive: true });
  }
}

async function prepareToken(hub: Hub, host: string): Promise<JoinBody> {
  const { token = '' } = await addHost(hub, { host }, operator);
  const key = generateHostKey(random).public;
  const instance = random(16);
  const proof = joinProof(joinKey(parseJoinToken(token).secret), { host, hostPublicKey: key.bytes, instance });
  return { host, hostKey: key.published, instance: encodeBase64url(instance), proof: encodeBase64url(proof) };
}

function prepareJwt(key: KeyObject, sub: string): JwtJoinBody {
  const parts = [{ alg: 'RS256' }, { iss: issuer, aud: 'bench', sub, exp: Date.now() / 1_000 + 600 }];
  const signed = parts.map((part) => encodeBase64url(utf8(JSON.stringify(part)))).join('.');
  const jwt = `${signed}.${encodeBase64url(sign('sha256', utf8(signed), key))}`;
  return { pool: 'web', jwt, hostKey: generateHostKey(random).public.published };
}

async function measure(start: () => Promise<unknown>[]): Promise<{ rate: number; usedMs: number }> {
  const beganMs = performance.now();
  const beganCpuMs = cpuMs();
  await Promise.all(start());
  return { rate: (JOINS_PER_ROUND * 1_000) / (performance.now() - beganMs), usedMs: cpuMs() - beganCpuMs };
}
