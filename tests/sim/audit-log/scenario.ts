/** After the usual faults, the hub rewrites, truncates or withholds its audit log. Every host must notice. */
import { type AuditAlarm, signAuditReset } from '@rollcall/core/audit';
import { limits } from '@rollcall/core/limits';
import { createHubRoot, type HubRoot } from '@rollcall/core/seal';
import { appendAudit, type Hub, transact, writeMeta } from '@rollcall/hub/parts';
import { heal, injectFault, supervise } from '../acts/faults.ts';
import { acceptingRestore, operator, perform } from '../acts/operator.ts';
import { createDice } from '../engine/dice.ts';
import type { InitialHub } from '../init-hub.ts';
import { assertThat } from '../invariants/invariant.ts';
import { witnessedLog } from '../invariants/witnessed-log.ts';
import { drawKnobs } from '../knobs.ts';
import { begin, type RunResult, repeat, runIn, step } from '../run.ts';
import { World } from '../world.ts';

const MINUTE_MS = 60_000;
const ATTACKS = ['rewritten', 'truncated', 'withheld'] as const;

/** These lose records or hosts by themselves. */
const SKIPPED_FAULTS = [
  'a slot is damaged',
  'a host is cloned',
  'a host goes back to an earlier disk',
  'the hub is restored from a backup',
];

export function runAuditLog(seed: string, initialHub: InitialHub): Promise<RunResult> {
  const dice = createDice(`${seed} audit log`);
  const attack = ATTACKS[Number(seed) % ATTACKS.length] ?? 'rewritten';
  const calm = { hosts: 2, heartbeatMs: 10_000, existingFleet: false, wrongClocks: false, attackerEveryMs: 0 };
  const world = new World(dice, { ...drawKnobs(dice), ...calm }, initialHub);
  world.checks = witnessedLog;
  const machines = () => [...world.agents.values()];
  const allHave = (reason?: AuditAlarm) =>
    machines().every(({ state }) => state !== undefined && state.durable.audit?.alarm?.reason === reason);
  const allAreCurrent = () =>
    machines().every(({ state }) => state?.audit.witness.kept?.size === world.snapshot.audit) && allHave();
  const runFor = async (ms: number, isDone = () => false) => {
    const untilMs = world.scheduler.nowMs + ms;
    while (world.scheduler.nowMs < untilMs && !isDone()) await step(world, untilMs);
  };
  const expectWithin = async (ms: number, isDone: () => boolean, otherwise: string) => {
    await runFor(ms, isDone);
    assertThat(isDone(), 'witnessed log', () => otherwise);
  };
  const act = (name: string, run: (hub: Hub) => Promise<unknown>) =>
    perform(world, { name, weight: () => 1, perform: (_world, hub) => run(hub) });
  const append = () =>
    act('append', ({ db, clock }) =>
      transact(db, (tx) =>
        appendAudit(tx, { at: clock.now(), actor: operator, action: 'test', target: 'hub', outcome: 'done' }),
      ),
    );
  // Bypasses the checks of `audit reset`, as a hostile hub would.
  const publishReset = (root: HubRoot) =>
    act('audit reset', async ({ db, vault, auditCheckpoints }) => {
      const { size = 1, root: hash = new Uint8Array(32) } = auditCheckpoints.signed?.tree ?? {};
      const signedAtMs = Math.floor(Math.max(...machines().map(({ clock }) => clock.now())));
      await writeMeta(db, vault, 'audit_reset', signAuditReset(root, { size, root: hash, signedAtMs }));
      append();
    });

  return runIn(world, seed, async () => {
    await begin(world);
    repeat(
      world,
      'supervisor',
      () => 10_000,
      () => supervise(world),
    );
    repeat(
      world,
      'fault',
      () => 30_000,
      () => injectFault(world, SKIPPED_FAULTS),
    );
    repeat(world, 'operator', () => 5_000, append);
    await runFor(4 * MINUTE_MS);
    heal(world);
    await expectWithin(15 * MINUTE_MS, () => allAreCurrent() && !world.hub.isBusy, 'a host does not follow the log');
    const backup = Uint8Array.from(world.hub.sqlite.serialize());
    for (let record = 0; record < 5; record += 1) append();
    await runFor(5_000);
    await expectWithin(5 * MINUTE_MS, allAreCurrent, 'a host does not follow the log');

    world.record(`the audit log is ${attack}`);
    world.coverage.note(`the audit log was ${attack}`);
    world.restore(attack === 'truncated' ? backup : Uint8Array.from(world.hub.sqlite.serialize()));
    if (attack === 'rewritten') world.hub.sqlite.exec("update audit set actor_id = 'eve' where seq = 2");
    if (attack !== 'truncated') world.hub.sqlite.exec("delete from meta where key = 'audit_tree'");
    world.hub.start();
    await runFor(5 * MINUTE_MS, () => world.hub.hub !== undefined);
    // Until then, the hub signs nothing.
    if (attack !== 'withheld') perform(world, acceptingRestore);
    await expectWithin(limits.auditProofOverdueMs + 5 * MINUTE_MS, () => allHave(attack), `no alarm: ${attack}`);
    if (attack === 'withheld') {
      perform(world, acceptingRestore);
      await expectWithin(5 * MINUTE_MS, allAreCurrent, 'a proof does not end the alarm');
      return;
    }

    for (const machine of machines()) machine.cutPower();
    for (const machine of machines()) machine.start();
    publishReset(createHubRoot(dice.bytes));
    await runFor(3 * MINUTE_MS);
    assertThat(allHave(attack), 'witnessed log', () => 'an alarm ended without the hub root');
    const areServed = machines().every(({ state }) => (state?.heartbeats.get('ok') ?? 0) > 5);
    assertThat(areServed, 'witnessed log', () => 'the alarm stops heartbeats');
    publishReset(initialHub.offlineHubRoot);
    await expectWithin(5 * MINUTE_MS, allAreCurrent, 'a reset does not end the alarm');
  });
}
