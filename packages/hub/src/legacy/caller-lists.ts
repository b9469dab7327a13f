/** Up to 0.4.0, a secret had two more lists of callers: the recent ones, and those of its running rotation. */
import { type History, historyOf, lastCallOf } from '@rollcall/core/internal/callers';
import type { Caller } from '@rollcall/core/rotation';
import type { SharedTables } from '../continuity/replicas/updates.ts';
import { keyedRecord } from '../database/records.ts';
import type { Db, Tx } from '../database/schema.ts';
import type { LiveSecrets } from '../secrets/versions/live-secrets.ts';

interface Loss {
  lostAtMs?: number;
  lostIn?: string | undefined;
}

interface EarlierLists {
  lossOf(secret: string): Loss | undefined;
  /** Call in the transaction that stores what `add` has received. */
  delete(tx: Tx, secret: string): Promise<void>;
}

const KINDS = ['recent_callers', 'callers', 'lost_callers'] as const;

/** Joins no calls. The next call of each caller brings the real timing. */
const UNKNOWN_TIMING = { quietWindowMs: 0, heartbeatMs: 0 };

/** Passes the lists to `add` now, and again when a replica of such a release has changed one. */
export async function followEarlierLists(
  deps: SharedTables & { readonly clock: { now(): number }; readonly secrets: Pick<LiveSecrets, 'rotation'> },
  add: (secret: string, histories: readonly History[]) => void,
): Promise<EarlierLists> {
  const losses = new Map<string, Loss>();
  const read = async (from: Db): Promise<void> => {
    for (const kind of KINDS) {
      for (const [secret, calls] of await keyedRecord<Caller[] | true>(kind).list(from, deps.vault)) {
        const rotation = kind === 'recent_callers' ? undefined : deps.secrets.rotation(secret);
        const loss = rotation === undefined ? { lostAtMs: deps.clock.now() } : { lostIn: rotation.id };
        losses.set(secret, { ...losses.get(secret), ...(!Array.isArray(calls) && loss) });
        add(secret, Array.isArray(calls) ? calls.map((call) => historyOf(call, UNKNOWN_TIMING, rotation)) : []);
      }
    }
  };
  await read(deps.db);
  deps.updates.listen('callers', read);
  return {
    lossOf: (secret) => losses.get(secret),
    async delete(tx, secret) {
      if (losses.has(secret)) for (const kind of KINDS) await keyedRecord(kind).delete(tx, secret);
    },
  };
}

/** The histories of 0.4.0 have no reports. */
export function withReports(stored: History): History {
  if (Object.hasOwn(stored, 'reports')) return stored;
  const { verifier, version, atMs } = lastCallOf(stored);
  return { ...stored, reports: [{ verifier, version, atMs }] };
}
