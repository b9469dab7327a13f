/**
 * Compares issuing with one P-256 verification plus one signature, per second of processor time. Requests arrive in full
 * batches, as they do at a hub that is at its limit, and each batch is committed to an SQLite file.
 */
import { sign, verify } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { limits } from '@rollcall/core/limits';
import { certifyHost, generateP256KeyPair, type Hub, issueHostCertificates, transact } from '@rollcall/hub/parts';
import { verifyCertificateRequest } from '@rollcall/x509';
import { atLeast, type BenchResult, cpuMs, figure, median } from './measure.ts';
import { createFleet, prepareRenewal } from './mtls/fleet.ts';

const BATCH = limits.requestsPerTransaction;
const BATCHES = 16;
const WARM_UP_ROUNDS = 32;
const ROUNDS = 64;

export async function benchCertificates(): Promise<BenchResult[]> {
  const dir = mkdtempSync(join(tmpdir(), 'rollcall-bench-'));
  const { hub, hosts } = await createFleet(dir, BATCH * BATCHES);
  try {
    const rounds: Record<'bare' | 'issued' | 'proven', number>[] = [];
    for (let round = 0; round < WARM_UP_ROUNDS + ROUNDS; round += 1) {
      const prepare = () =>
        hosts.filter((_, at) => at % BATCHES === round % BATCHES).map((host) => prepareRenewal(hub, host));
      const first = prepare();
      const second = prepare();
      const bare = await perCpuSecond(async () => first.map(verifyAndSign));
      const issued = await perCpuSecond(() => issue(hub, first));
      const proven = await perCpuSecond(() => Promise.all(second.map(({ call }) => certifyHost(hub, call))));
      if (round >= WARM_UP_ROUNDS) rounds.push({ bare, issued, proven });
    }
    const ratio = (name: 'issued' | 'proven') => median(rounds.map((round) => round[name] / round.bare));
    return [
      figure(
        'certificates.per_second',
        median(rounds.map(({ issued }) => issued)),
        '1/s, checked, signed and recorded',
      ),
      figure('certificates.bare_per_second', median(rounds.map(({ bare }) => bare)), '1/s, verify and sign'),
      atLeast('certificates.of_bare', ratio('issued'), 'of it', 0.35),
      figure(
        'certificates.with_proof_of_bare',
        ratio('proven'),
        'of it, including the check of the answer and the pin',
      ),
    ];
  } finally {
    await hub.db.destroy();
    rmSync(dir, { recursive: true });
  }
}

async function issue(hub: Hub, renewals: readonly ReturnType<typeof prepareRenewal>[]): Promise<void> {
  const requests = renewals.map(({ record: host, csr, call: { from } }) => {
    return { host, use: 'client', request: verifyCertificateRequest(csr), proof: 'pinned-key', from } as const;
  });
  const chains = await transact(hub.db, (tx) => issueHostCertificates(hub, tx, new Map(requests.entries())));
  for (const chain of chains.values()) if (chain instanceof Error) throw chain;
}

const keys = generateP256KeyPair();
const message = new Uint8Array(400);
const signature = sign('sha256', message, keys.privateKey);

function verifyAndSign(): unknown {
  return verify('sha256', message, keys.publicKey, signature) && sign('sha256', message, keys.privateKey);
}

async function perCpuSecond(runBatch: () => Promise<unknown>): Promise<number> {
  const before = cpuMs();
  await runBatch();
  return (BATCH / (cpuMs() - before)) * 1_000;
}
