/** Starts what hosts can do without, such as the dashboard. A part that fails stays off, and the hub keeps trying. */
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import type { HubCheck } from '@rollcall/core/rotation';
import type { Basics } from '../hub.ts';
import { describeSetupError } from '../monitoring/health/setup-error.ts';
import { describeJobFailure } from './job-failure.ts';

export interface OptionalParts {
  /** `open` must be safe to repeat after it has failed. */
  start(setting: string, open: () => Promise<unknown>): Promise<void>;
  /** Tries the failed parts again. Returns the next delay. */
  round(): Promise<number>;
  checks(): HubCheck[];
  /** No part opens after this has resolved. */
  stop(): Promise<void>;
}

const RETRY_MS = 3_000;

/** A hub that serves nobody yet loses nothing by exiting, and the script that sets it up gets an exit code. */
export async function isUnused({ db, epoch, trust }: Basics): Promise<boolean> {
  if (epoch > 1 || trust.problem !== null) return false;
  const host = await db.selectFrom('hosts').select('id').limit(1).executeTakeFirst();
  return (host ?? (await db.selectFrom('pools').select('name').limit(1).executeTakeFirst())) === undefined;
}

/** With `isStrict`, `start` rejects if the part fails. */
export function createOptionalParts({ log }: Pick<Basics, 'log'>, isStrict: boolean): OptionalParts {
  const failed = new Map<string, { readonly open: () => Promise<unknown>; readonly problem: string }>();
  let retrying: Promise<unknown> = Promise.resolve();
  let isStopped = false;
  const start: OptionalParts['start'] = async (setting, open) => {
    try {
      await open();
      if (failed.delete(setting))
        log.info('the hub has started an optional component that had failed earlier', { setting });
    } catch (error) {
      if (isStrict) throw error;
      const problem = describeSetupError(isRollcallError(error) ? error : new RollcallError('internal'));
      const fields = { setting, problem, ...describeJobFailure(error) };
      if (failed.get(setting)?.problem !== problem)
        log.error(
          'an optional component failed to start, so the hub runs without it and keeps retrying; fix the problem',
          fields,
        );
      failed.set(setting, { open, problem });
    }
  };
  return {
    start,
    async round() {
      if (!isStopped) retrying = Promise.all([...failed].map(([setting, { open }]) => start(setting, open)));
      await retrying;
      return RETRY_MS;
    },
    checks() {
      const problems = [...failed].map(([setting, { problem }]) => `\`${setting}\` is off: ${problem}`);
      const hint = `${problems.join(' ')} The hub keeps retrying. You need to restart the hub only if you change a setting.`;
      return failed.size === 0 ? [] : [{ code: 'startup', ok: false, hint, isWarning: true }];
    },
    async stop() {
      isStopped = true;
      await retrying;
    },
  };
}
