/** No rotation ends while something that it has not named still depends on the old version. */
import type { RotationStatus, UnverifiedRow } from '@rollcall/protocol';
import { Violation } from '../engine/scheduler.ts';
import { assertThat, type Check } from '../invariants/invariant.ts';
import { STORE_URI } from '../issuers/integrations.ts';
import { newestRotation, SECRET, textOf } from '../issuers/site.ts';
import { isOver } from '../machines/store-snapshot.ts';
import type { Estate, Straggler } from './estate.ts';

const RULE = 'named dependents';

export class Naming {
  readonly #estate: Estate;
  /** Only the last status counts. A blocker that has disappeared since tells the operator that all is well. */
  #last: RotationStatus | undefined;
  #atEnd: readonly Straggler[] | undefined;
  hasJudgedEnd = false;

  constructor(estate: Estate) {
    this.#estate = estate;
  }

  readonly check: Check = {
    onCommit: (_world, before, after) => {
      const former = before.tokenRotations.get(SECRET);
      const rotation = after.tokenRotations.get(SECRET);
      if (former === undefined || rotation === undefined || isOver(former) || !isOver(rotation)) return;
      const { from_version: from, to_version: to, phase } = rotation;
      const [staying, retiring] = (phase === 'done' ? [to, from] : [from, to]).map((one) => textOf(before, one));
      const { vendor, keeper } = this.#estate;
      const issuer = vendor?.find(retiring)?.works ? [{ kind: 'issuer', host: keeper } as const] : [];
      this.#atEnd = [...this.#estate.findStragglers(staying ?? ''), ...issuer];
    },
  };

  /** Takes each status that the operator reads. */
  read(status: RotationStatus): void {
    if (['done', 'rolled_back'].includes(status.rotation.phase)) this.#judgeEnd(status);
    else if (status.blockers.length === 0 && status.rotation.reason === 'planned') this.#judgeStep(status);
    this.#last = status;
  }

  #judgeEnd(status: RotationStatus): void {
    const { world } = this.#estate;
    if (this.hasJudgedEnd || this.#atEnd === undefined) return;
    this.hasJudgedEnd = true;
    const items = [...(this.#last?.unverified ?? []), ...(status.unverified ?? [])];
    for (const one of this.#atEnd) {
      // A deadline names the registered hosts that it has locked out.
      const isCutOff = one.kind === 'service' && status.cutOff.includes(one.host);
      if (isCutOff || items.some((item) => names(item, one)))
        world.coverage.note(`a rotation named the ${one.kind} that it left behind`);
      else world.fail(new Violation(RULE, `the rotation ended without naming the ${one.kind} of ${one.host}`));
    }
    if (this.#atEnd.length === 0) world.coverage.note('a rotation left nothing behind');
  }

  /** A planned rotation must also stop before the step that does the harm. */
  #judgeStep({ rotation: { phase, from, to }, unverified = [] }: RotationStatus): void {
    const { world } = this.#estate;
    const harmed = phase === 'accept' ? 'service' : ['observe', 'reverting'].includes(phase) && 'store';
    const staying = textOf(world.snapshot, phase === 'reverting' ? from : to) ?? '';
    for (const one of this.#estate.findStragglers(staying).filter(({ kind }) => kind === harmed)) {
      if (unverified.some((item) => item.accepted === undefined && names(item, one)))
        world.coverage.note(`a ${one.kind} stopped a rotation`);
      else world.fail(new Violation(RULE, `${phase} can end although the ${one.kind} of ${one.host} is behind`));
    }
  }
}

function names({ who, place = '' }: UnverifiedRow, { kind, host }: Straggler): boolean {
  if (kind === 'store') return place === STORE_URI;
  return kind === 'service' && who.endsWith(`/${SECRET}`) && place.split(', ').includes(host);
}

/** An agent that was lost keeps running in some runs, with an outdated assignment. */
export function storeNeverGoesBack({ store }: Estate): Check {
  let seen = { count: store.versions.length, value: store.latest };
  return {
    onStep: (world) => {
      if (store.versions.length === seen.count) return;
      const replaced = seen.value;
      seen = { count: store.versions.length, value: store.latest };
      const rotation = newestRotation(world);
      // A write from just before a rollback may still arrive.
      if (rotation === undefined || rotation.phase === 'reverting' || store.versions.at(-1)?.isForeign) return;
      const isBack = ['withdrawing', 'rolled_back'].includes(rotation.phase);
      const staying = textOf(world.snapshot, isBack ? rotation.from_version : rotation.to_version);
      const isKept = staying === undefined || replaced !== staying || seen.value === staying;
      assertThat(isKept, 'atomic and forward', () => 'an agent replaced the newest value in the store');
    },
  };
}
