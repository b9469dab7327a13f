/** A script may start a rotation right after it has annotated the Secret, and the agent needs a few heartbeats. */
import { versionRulesOf } from '@rollcall/core/internal/secret-kinds';
import type { Using } from '../../hub.ts';
import { permissions } from './permissions.ts';

const PATIENCE_MS = 15_000;
const LOOK_EVERY_MS = 250;

/** Also waits for the agent's report on the Secret, without which the start would warn of a missing probe. */
export async function awaitAdoption(
  { clock, db, vault, secrets, registry, reports }: Using<'evidence'>,
  secret: string,
): Promise<void> {
  const isUnreported = ({ id }: { readonly id: string }): boolean =>
    reports.last(id)?.report.tokenFiles.some((file) => file.secret === secret && file.isExpected) === true;
  const isAdopted = (): boolean => secrets.tokens().includes(secret) && !registry.cached().some(isUnreported);
  if (!versionRulesOf(secret).isShared || isAdopted() || (await permissions.find(db, vault, secret)) === undefined)
    return;
  const untilMs = clock.monotonic() + PATIENCE_MS;
  while (!isAdopted() && clock.monotonic() < untilMs) await clock.sleep(LOOK_EVERY_MS);
}
