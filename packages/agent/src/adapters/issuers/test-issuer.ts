/** Runs the contract of an issuer on this machine, without an agent. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { IssuerConfig } from '@rollcall/protocol';
import { createSystemClock } from '@rollcall/protocol/adapters/clock';
import { systemRandom } from '@rollcall/protocol/adapters/random';
import { type CaseResult, type ContractOptions, runIssuerContract } from '../../issuers/contract.ts';
import { stopOnSignals } from '../system/signals.ts';
import { openSystemIssuer } from './system-issuers.ts';

export interface IssuerTest {
  readonly cases: readonly CaseResult[];
  /** This file lists the test credentials that still exist, one on each line. */
  readonly leftInFile?: string;
}

/** Test credentials stay in a private file while they exist, because a faulty issuer can make one the only way in. */
export async function testIssuer(
  config: IssuerConfig,
  options: Pick<ContractOptions, 'current' | 'settleMs' | 'onCase'>,
): Promise<IssuerTest> {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-test-issuer-'));
  const file = join(directory, 'credentials');
  const { signal, release } = stopOnSignals();
  let left = 0;
  try {
    const cases = await runIssuerContract({
      ...options,
      // An interrupted step could lose a credential, so no signal ends one.
      open: () => openSystemIssuer(config, 'test', new AbortController().signal),
      clock: createSystemClock(),
      random: systemRandom,
      signal,
      save(values) {
        left = values.length;
        return writeFile(file, values.map((value) => `${value}\n`).join(''), { mode: 0o600 });
      },
    });
    return { cases, ...(left > 0 && { leftInFile: file }) };
  } finally {
    release();
    if (left === 0) await rm(directory, { recursive: true });
  }
}
