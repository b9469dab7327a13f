/** Sets daily schedules, so that each is due once in a run. A due run must start once, or the calendar must say why not. */
import { scheduleRotations, showCalendar } from '@rollcall/hub/internal/simulator';
import { type Hub, scheduleRehearsals } from '@rollcall/hub/parts';
import { operator } from '../acts/operator.ts';
import { Violation } from '../engine/scheduler.ts';
import type { Check } from '../invariants/invariant.ts';
import { isOver, type RotationRow } from '../machines/store-snapshot.ts';
import type { World } from '../world.ts';
import { QUIET_MS, REHEARSAL, SECRET } from './site.ts';

export type Work = 'rotation' | 'rehearsal';

interface Due {
  readonly work: Work;
  readonly cron: string;
  readonly atMs: number;
  /** The id of the rotation that the hub started for it. */
  run?: string;
}

type Run = Pick<RotationRow, 'id' | 'reason' | 'phase' | 'started_at'> & { readonly phase_since: number };

const MINUTE_MS = 60_000;
/** The hub looks every 30 seconds, on late timers, once it has the job lease. */
export const NOTICE_MS = 90_000;

const workOf = ({ reason }: Pick<Run, 'reason'>): Work => (reason === 'rehearsal' ? 'rehearsal' : 'rotation');

export class Schedules {
  /** Whether a schedule still waited for its run at the last review. */
  isWaiting = false;
  readonly #world: World;
  readonly #dues: Due[] = [];
  /** As in the database, because a run that a restore has lost is due again. */
  #runs: readonly Run[] = [];
  #hinderedAtMs = 0;

  constructor(world: World) {
    this.#world = world;
  }

  async set(hub: Hub, work: Work): Promise<void> {
    const atMs = Math.ceil((hub.clock.now() + 5_000) / MINUTE_MS) * MINUTE_MS;
    const cron = `${new Date(atMs).getUTCMinutes()} ${new Date(atMs).getUTCHours()} * * *`;
    this.#dues.push({ work, cron, atMs });
    if (work === 'rotation') await scheduleRotations(hub, { secret: SECRET, cron }, operator);
    else await scheduleRehearsals(hub, { ...REHEARSAL, cron }, operator);
    this.isWaiting = true;
  }

  readonly check: Check = {
    onHubStarted: ({ scheduler }) => {
      this.#hinderedAtMs = scheduler.nowMs;
    },
    onStep: ({ scheduler }, hub) => {
      if (hub.trust.problem !== null) this.#hinderedAtMs = scheduler.nowMs;
    },
    onCommit: (world, before, after, by) => {
      this.#runs = world.hub.sqlite.prepare('select * from rotations where secret = ?').all([SECRET]) as Run[];
      const former = before.tokenRotations.get(SECRET);
      const run = after.tokenRotations.get(SECRET);
      if (run === undefined || run.id === former?.id || by?.name !== 'jobs') return;
      if (former !== undefined && !isOver(former)) this.#fail(`a schedule superseded a running ${workOf(former)}`);
      const due = this.#dues.findLast(({ work, atMs }) => work === workOf(run) && atMs <= run.started_at);
      if (due === undefined) return this.#fail(`a ${workOf(run)} started before its time`);
      if (this.#runs.some(({ id }) => id === due.run)) this.#fail(`a due ${due.work} started twice`);
      due.run = run.id;
      world.coverage.note(`a schedule started a ${due.work}`);
    },
  };

  /** Compares the calendar with the runs that have started. */
  async review(hub: Hub): Promise<void> {
    if (this.#dues.length === 0) return;
    const { rotations, schedules } = await showCalendar(hub);
    const rows = { rotation: rotations?.[0], rehearsal: schedules[0] };
    const waiting = this.#dues.filter((due) => rows[due.work]?.cron === due.cron && !this.#hasRun(due));
    this.isWaiting = waiting.length > 0;
    const { scheduler, storeFailedAtMs, coverage } = this.#world;
    const ableMs = scheduler.nowMs - Math.max(this.#hinderedAtMs, storeFailedAtMs);
    const ends = this.#runs.flatMap((run) => (run.phase === 'done' ? run.phase_since + QUIET_MS : []));
    for (const { work, atMs } of waiting) {
      const [{ due, problem } = {}, startMs] = [rows[work], Math.max(atMs, ...ends)];
      if (Date.parse(due ?? '') > startMs) this.#fail(`a due ${work} was skipped`);
      if (problem) coverage.note(`a due run showed ${problem}`);
      else if (Math.min(ableMs, hub.clock.now() - startMs) > NOTICE_MS)
        this.#fail(`a ${work} is late without a problem`);
    }
  }

  /** A run by an operator counts too, and so does one that was rolled back after the due time. */
  #hasRun({ work, atMs }: Due): boolean {
    return this.#runs.some(
      (run) => workOf(run) === work && (run.phase === 'rolled_back' ? run.phase_since : run.started_at) >= atMs,
    );
  }

  #fail(message: string): void {
    this.#world.fail(new Violation('schedule', message));
  }
}
