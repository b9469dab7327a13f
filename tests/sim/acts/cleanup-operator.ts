/** The operator who finishes rotations after faults have stopped. Waits for each response, because the database may be slow. */
import { utf8 } from '@rollcall/core/bytes';
import { SecretBytes } from '@rollcall/core/keys';
import { acceptTime, type Hub, showRotation } from '@rollcall/hub/parts';
import type { RotationRow } from '../machines/store-snapshot.ts';
import type { TokenWorld } from '../token-world.ts';
import type { World } from '../world.ts';
import { ACCEPT_TIME, operator, perform } from './operator.ts';
import * as rotations from './rotations.ts';
import { contextOf, moveCallers, repoint } from './token-operator.ts';

/** Each call of the returned function checks all rotations once. It makes no mistakes. */
export function createCleanupOperator(world: World, tokens: TokenWorld): () => void {
  let asked: { readonly hub: Hub | undefined; unanswered: number } = { hub: undefined, unanswered: 0 };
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
      const command = nextCommand(world, hub, secret, contextOf(world, tokens, secret).running);
      if (command !== undefined) ask(`token rotation ${command.name}`, command.run);
    }
  };
}

interface Command {
  readonly name: string;
  readonly run: (hub: Hub) => Promise<unknown>;
}

function nextCommand(world: World, hub: Hub, secret: string, running: RotationRow | undefined): Command | undefined {
  if (running === undefined) {
    if (!hasLostRotation(world, secret)) return undefined;
    const input = { secret, reason: 'planned', deadlineMs: null, overwrite: true } as const;
    return { name: 'start', run: (asked) => rotations.startExcludingStranded(asked, input, operator) };
  }
  if (leadsToRefused(world, hub, running)) {
    const reason = 'its version is refused';
    return {
      name: 'rollback',
      run: (asked) => rotations.rollBack(asked, secret, reason, operator, { overwrite: true }),
    };
  }
  if (running.paused_because !== null)
    return { name: 'resume', run: (asked) => rotations.resume(asked, secret, operator) };
  return { name: 'advance', run: (asked) => advance(world, asked, secret) };
}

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

/** After a replayed row, the hub may issue a revision that the host already has with other tokens. The host ignores it. */
export function hasReusedRevision({ agents, ledger, snapshot }: World, secret: string, host: string): boolean {
  const wanted = snapshot.tokenAssignments.get(`${secret} ${host}`);
  const held = agents.get(host)?.state?.durable.assignments.get(secret);
  if (!ledger.putBack.has(host) || held === undefined || held.revision !== wanted?.revision) return false;
  return held.send !== wanted.send || JSON.stringify(held.accept.map(({ version }) => version)) !== wanted.accept;
}

/**
 * Simulated hosts have no token files to adopt. So if a rotation waits for hosts that are ahead, the operator rolls it back, or excludes
 * these hosts in its last phase. A host with a reused revision needs the same steps.
 */
async function advance(world: World, hub: Hub, secret: string): Promise<unknown> {
  try {
    return await rotations.advance(hub, secret, undefined, operator);
  } catch (error) {
    const { rotation, blockers } = await showRotation(hub, secret);
    const { phase } = rotation;
    const ahead = blockers
      .filter(({ code, who }) => code === 'host_ahead' || hasReusedRevision(world, secret, who))
      .map(({ who }) => who);
    if (ahead.length === 0) throw error;
    if (phase === 'accept' || phase === 'switch')
      return rotations.rollBack(hub, secret, 'hosts are ahead', operator, { overwrite: true });
    if (phase !== 'withdrawing' && phase !== 'disable') throw error;
    return rotations.exclude(hub, secret, { exclude: ahead, reason: 'hosts are ahead' }, operator);
  }
}

const REVERSIBLE_PHASES: ReadonlySet<string> = new Set(['accept', 'switch', 'observe']);

/**
 * A restored backup may contain a rotation that was rolled back later. The hub still refuses its new version, so the
 * operator has to roll it back again.
 */
function leadsToRefused({ snapshot }: World, hub: Hub, { secret, to_version, phase }: RotationRow): boolean {
  const text = snapshot.tokenVersions.get(`${secret} ${to_version}`)?.text;
  return REVERSIBLE_PHASES.has(phase) && text !== undefined && hub.trust.refuses(new SecretBytes('token', utf8(text)));
}
