/** The decisions of a front without its adapter, for the simulator. */
export {
  afterSilence,
  afterStall,
  duringTrial,
  fatesOf,
  findRefused,
  isAnswerCurrent,
  isReloading,
  isSpent,
  nextAction,
  replaces,
  type Served,
  toldVersion,
  type View,
} from '../divert/follow-order.ts';
