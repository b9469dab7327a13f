/** Processes that outlive the program, as with `KillMode=process`. A rotation waits only for those that have its secret. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { secretOf } from '@rollcall/core/issuers';
import { holdingOfToken } from '../../credentials/choose-token.ts';
import { markOf } from '../../credentials/marks.ts';
import { RUN_FILE_SUFFIX } from '../../plan.ts';
import type { HeldCredential } from '../files/take-credential.ts';
import { attempt } from '../files/usable-files.ts';
import { say } from '../system/log.ts';
import { isForkOnly, isRunning, listOrphans } from './process-tree.ts';

/** Bounds the claims, of which the agent reads only so many. The next ones follow as these end. */
const MAX_NAMED = 20;

export class Survivors {
  readonly #holders = new Map<HeldCredential, readonly number[]>();

  /** Takes over the claims of a process that has ended. `programs` are those that still run. */
  adopt(credentials: readonly HeldCredential[], programs: readonly number[]): void {
    for (const credential of credentials) {
      const pids = this.#claim(credential, programs);
      if (pids.length > 0)
        say(
          `the unit's KillMode leaves processes running that may still use version ${credential.version} of ${credential.secret}: ${pids.join(', ')}; a rotation waits until they exit`,
        );
    }
  }

  /** A process that has ended may have left children with the secret. */
  poll(programs: readonly number[]): void {
    for (const [credential, pids] of this.#holders) if (!pids.every(isRunning)) this.#claim(credential, programs);
  }

  /** The other survivors may have inherited the descriptor, so closing it would not end the claims. */
  #claim(credential: HeldCredential, programs: readonly number[]): readonly number[] {
    const orphans = listOrphans(programs);
    const pids = orphans?.filter((pid) => mayHold(pid, credential)).slice(0, MAX_NAMED) ?? [];
    // Without a list of processes, the claim stays with whichever process has the descriptor.
    if (orphans !== undefined)
      credential.claims.set(pids.map((id) => ({ kind: 'holds', version: holdingOfToken(credential), id })));
    if (pids.length > 0) this.#holders.set(credential, pids);
    else {
      this.#holders.delete(credential);
      credential.claims.close();
    }
    return pids;
  }
}

function mayHold(pid: number, { token, other, path, agentPath }: HeldCredential): boolean {
  const given = attempt(() => ['environ', 'cmdline'].map((part) => readFileSync(`/proc/${pid}/${part}`)));
  if (given === undefined) return isRunning(pid);
  const secrets = [token, other?.token ?? token].map((text) => secretOf(text));
  const signs = secrets.flatMap((secret) => [secret, markOf(agentPath, secret)]);
  if (given.some((bytes) => signs.some((sign) => bytes.includes(sign)))) return true;
  // A forked worker has the program's memory, even if its title has overwritten its environment.
  return isForkOnly(pid) && hasOpen(pid, path + RUN_FILE_SUFFIX);
}

function hasOpen(pid: number, path: string): boolean {
  const name = path.slice(path.lastIndexOf('/'));
  const descriptors = attempt(() => readdirSync(`/proc/${pid}/fd`));
  return descriptors?.some((fd) => attempt(() => readlinkSync(`/proc/${pid}/fd/${fd}`))?.endsWith(name)) ?? true;
}
