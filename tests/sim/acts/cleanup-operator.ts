/** The operator who finishes rotations after faults have stopped. Waits for each response, because the database may be slow. */

import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { shortestDeadlineMs } from '@rollcall/core/rotation';
import { acceptTime, endEnabledVersion, type Hub, showSecret } from '@rollcall/hub/parts';
import type { SecretRow } from '@rollcall/protocol';
import type { RotationRow } from '../machines/store-snapshot.ts';
import { enabledOf } from '../reference-phases.ts';
import type { TokenWorld } from '../token-world.ts';
import type { World } from '../world.ts';
import { ACCEPT_TIME, operator, perform } from './operator.ts';
import { ADOPT, adoptFromOneOf } from './restores.ts';
import * as rotations from './rotations.ts';
import { contextOf, moveCallers, repoint } from './token-operator.ts';

/** Each call of the returned function checks all rotations once. It makes no mistakes. */
export function createCleanupOperator(world: World, tokens: TokenWorld): () => void {
  let asked: { readonly hub: Hub | undefined; unanswered: number } = { hub: undefined, unanswered: 0 };
  const adoptsUntilMs = world.scheduler.nowMs + ADOPTION_MS;
  const ask = (name: string, act: (hub: Hub) => Promise<unknown>) => {
    const of = asked;
    // Counts only commands that begin. A hub that waits for `accept-restore` refuses them before that.
    const counted = (hub: Hub) => {
      of.unanswered += 1;
      return act(hub).finally(() => {
        of.unanswered -= 1;
      });
    };
    perform(world, { name, weight: () => 1, perform: (_world, hub) => counted(hub) });
  };
  return () => {
    moveCallers(world, tokens);
    repoint(world, tokens);
    const { hub } = world.hub;
    // Requests to an earlier hub process never get a response, so do not wait for them.
    if (hub === undefined || (hub === asked.hub && asked.unanswered > 0)) return;
    asked = { hub, unanswered: 0 };
    if (hub.clock.read().aheadMs > 0) {
      ask(ACCEPT_TIME, (asking) => acceptTime(asking, operator));
      return;
    }
    for (const secret of world.snapshot.currentTokens.keys()) {
      const decide = (shown: Situation['shown']) => {
        const { running } = contextOf(world, tokens, secret);
        const mayAdopt = tokens.knobs.hasFiles === true && world.scheduler.nowMs < adoptsUntilMs;
        const command = nextCommand(world, hub, { secret, running, shown, mayAdopt });
        if (command !== undefined) ask(command.name, command.run);
      };
      if (!world.hasLostRecords && world.ledger.putBack.size === 0) decide({});
      else ask('secret show', async (asking) => decide(await showSecret(asking, asking.db, secret)));
    }
  };
}

interface Command {
  readonly name: string;
  readonly run: (hub: Hub) => Promise<unknown>;
}

/** How long the operator tries to adopt before the last resort. Agents back off, and may need a new certificate. */
export const ADOPTION_MS: number = limits.backoffMaxMs + 90_000;

interface Situation {
  readonly secret: string;
  readonly running: RotationRow | undefined;
  /** What `secret show` printed last. */
  readonly shown: Pick<SecretRow, 'ahead'>;
  readonly mayAdopt: boolean;
}

function nextCommand(world: World, hub: Hub, { secret, running, shown, mayAdopt }: Situation): Command | undefined {
  const { ahead = [] } = shown;
  const lastResort = (name: string, run: Command['run']): Command => ({
    name: `token rotation ${name} --overwrite`,
    run: (asked) => {
      world.tokens?.ledger.lost.overwrite(secret);
      return run(asked);
    },
  });
  if (ahead.length > 0 && mayAdopt) return { name: ADOPT, run: (asked) => adoptFromOneOf(world, asked, secret, ahead) };
  if (running === undefined) {
    if (mayAdopt) return undefined;
    if (ahead.length === 0 && !hasLostRotation(world, secret)) return replaceRefused(world, hub, secret);
    const enabled = enabledOf(world.snapshot, secret);
    if (enabled !== undefined)
      return { name: 'token disable', run: (asked) => endEnabledVersion(asked, secret, enabled.version, operator) };
    const input = { secret, reason: 'planned', deadlineMs: null, overwrite: true } as const;
    return lastResort('start', (asked) => rotations.startExcludingStranded(asked, input, operator));
  }
  const exclude = ahead.filter((host) => !running.excluded.includes(host));
  const mayRollBack = REVERSIBLE_PHASES.has(running.phase) && running.deadline === null;
  // After a lost rollback, a host sends the old version. That keeps the quiet window open, even if the host is excluded.
  const isHeldUp = exclude.length > 0 || (ahead.length > 0 && running.phase === 'observe');
  if (leadsToRefused(world, hub, running) || (isHeldUp && mayRollBack))
    return lastResort('rollback', (asked) =>
      rotations.rollBack(asked, secret, 'a restore', operator, { overwrite: true }),
    );
  if (exclude.length > 0)
    return {
      name: 'token rotation exclude',
      run: (asked) => rotations.exclude(asked, secret, { exclude, reason: 'a restore' }, operator),
    };
  if (running.paused_because !== null)
    return { name: 'token rotation resume', run: (asked) => rotations.resume(asked, secret, operator) };
  // As with `--yes`, this confirms what is unverified.
  return { name: 'token rotation advance', run: (asked) => rotations.advance(asked, secret, undefined, operator) };
}

/**
 * Returns the rotation after a leak that the hub asks for if it refuses a secret's current version. That happens when a
 * restore has lost the rotation of a leak before any host had switched, and the leak's deadline has passed.
 */
function replaceRefused(world: World, hub: Hub, secret: string): Command | undefined {
  const current = world.snapshot.currentTokens.get(secret);
  if (current === undefined || !isRefused(world, hub, secret, current)) return undefined;
  const leadMs = shortestDeadlineMs(world.knobs.heartbeatMs) + DEADLINE_SLACK_MS;
  return {
    name: 'token rotation start',
    run: (asked) =>
      rotations.startExcludingStranded(
        asked,
        { secret, reason: 'leak', deadlineMs: asked.clock.now() + leadMs },
        operator,
      ),
  };
}

/** Keeps a deadline valid while the command waits for the database. */
const DEADLINE_SLACK_MS = 10_000;

/** If a restore has lost a later rotation, hosts keep their tokens until an operator adopts them or rotates again. */
function hasLostRotation({ hasLostRecords, snapshot }: World, secret: string): boolean {
  const isDisabled = (version: number) => {
    const row = snapshot.tokenVersions.get(`${secret} ${version}`);
    return row?.state === 'destroyed' || (row?.state === 'disabled' && row.enabled_until === null);
  };
  const assignments = [...snapshot.tokenAssignments.values()].filter(
    (row) => row.secret === secret && snapshot.hosts.get(row.host)?.status === 'active',
  );
  return hasLostRecords && assignments.some(({ accept }) => (JSON.parse(accept) as number[]).some(isDisabled));
}

const REVERSIBLE_PHASES: ReadonlySet<string> = new Set(['accept', 'switch', 'observe']);

/**
 * A restored backup may contain a rotation that was rolled back later. The hub still refuses its new version, so the
 * operator has to roll it back again.
 */
function leadsToRefused(world: World, hub: Hub, { secret, to_version, phase }: RotationRow): boolean {
  return REVERSIBLE_PHASES.has(phase) && isRefused(world, hub, secret, to_version);
}

/** Returns whether the hub's trust record refuses this version, whatever the database says. */
function isRefused({ snapshot }: World, hub: Hub, secret: string, version: number): boolean {
  const text = snapshot.tokenVersions.get(`${secret} ${version}`)?.text;
  return text !== undefined && hub.trust.refuses(new SecretBytes('token', utf8(text)));
}
