/** Recoveries and host key rotations need the pinned key. The counter notices copied disks, and only those. */
import { parseHostPublicKey } from '@rollcall/core/seal';
import type { KeyProofBody } from '@rollcall/protocol';
import { readJson } from '../machines/exchange.ts';
import { mayRecover, pinOf } from '../reference-recovery.ts';
import { assertThat, type Check } from './invariant.ts';

const GUARANTEE = 'no trust from a bearer';

/** Records which keys a machine really had when it sent a proof. */
const noteProofs: Check = {
  onRequest: ({ ledger }, { host, state }, { path, body }) => {
    if (path !== '/v1/key-proof' || body === undefined) return;
    const { attempt, nextKey } = readJson(body) as KeyProofBody;
    for (const key of state?.durable.hostKeys ?? []) {
      const proven = `${host} ${key.public.fingerprint}`;
      ledger.keyProofs.add(`${proven} ${attempt}`);
      if (nextKey !== undefined) ledger.keyProofs.add(`${proven} ${parseHostPublicKey(nextKey).fingerprint}`);
    }
  },
};

const proofsAreAuthorized: Check = {
  onCommit: (world, before, after, by) => {
    const host = by?.name.startsWith('/v1/key-proof') === true ? by.host : undefined;
    if (host === undefined) return;
    const { ledger, coverage } = world;
    const was = pinOf(before, host);
    const is = pinOf(after, host);
    if (was === undefined || is === undefined) return;
    if (is.isFrozen && !was.isFrozen) {
      coverage.note('a copied disk was noticed');
      assertThat(ledger.copied.has(host), 'durable first', () => `${host} was frozen, but its disk was never copied`);
    }
    if (is.attempt !== was.attempt) {
      const isProven = ledger.keyProofs.has(`${host} ${was.fingerprint} ${is.attempt}`);
      assertThat(isProven, GUARANTEE, () => `a proof for ${host} was accepted from a sender without its key`);
      assertThat(is.counter > was.counter, GUARANTEE, () => `${host} was accepted with an outdated counter`);
    }
    const verdict = mayRecover(world, before, host);
    if (is.fingerprint !== was.fingerprint) {
      coverage.note('a host key was rotated');
      assertThat(verdict !== 'no' && !was.isFrozen, GUARANTEE, () => `${host} rotated a key that must not change`);
    }
    if (before.assignments.get(host)?.revision === after.assignments.get(host)?.revision) return;
    coverage.note(is.counter === was.counter ? 'a recovery was repeated' : 'a host recovered');
    const isAllowed = verdict === 'yes' || (verdict === 'if approved' && was.approvedAtMs !== null);
    assertThat(isAllowed, GUARANTEE, () => `${host} recovered without permission`);
  },
};

export const keyProofs: readonly Check[] = [noteProofs, proofsAreAuthorized];
