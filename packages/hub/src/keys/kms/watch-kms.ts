/** Tests the KMS keys that the hub depends on, and reports them as the check `kms`. */
import type { HubCheck } from '@rollcall/core/rotation';
import { openKmsKey } from '../../adapters/kms/open-kms-key.ts';
import { unwrapKek, type WrappedKek } from '../../adapters/wrapped-kek.ts';
import type { Caches } from '../../hub.ts';
import { KMS_RETRY_MS, type WatchedKey, watchKey } from './watched-key.ts';

export interface KmsWatch {
  /** Returns the delay before the next round. */
  round(): Promise<number>;
  /** Empty if the hub uses no KMS. Only a warning, because load balancers must keep the hub. */
  checks(): HubCheck[];
}

export function watchKms(hub: Caches, wrapped: WrappedKek | undefined): KmsWatch {
  const key = wrapped && openKmsKey(wrapped.kms);
  const kek = wrapped && watchKey(hub, () => unwrapKek(wrapped, key));
  const list = (): WatchedKey[] =>
    [kek, ...hub.authorities.trusted.map(({ remote }) => remote?.issuer.signer.watched)].filter(
      (one) => one !== undefined,
    );
  return {
    async round() {
      await Promise.all(list().map((one) => one.testIfDue()));
      return KMS_RETRY_MS;
    },
    checks() {
      const keys = list();
      const problems = keys.flatMap((one) => {
        const details = one.failure?.details;
        const effect = one === kek ? 'The hub would be unable to restart' : 'The hub cannot sign certificates';
        return details === undefined ? [] : `${effect} with ${String(details['kms'])}: ${String(details['reason'])}.`;
      });
      const hint = `${problems.join(' ').slice(0, 900)} See docs/runbooks/RollcallKmsFails.md.`;
      return keys.length === 0 ? [] : [{ code: 'kms', ok: problems.length === 0, hint, isWarning: true }];
    },
  };
}
