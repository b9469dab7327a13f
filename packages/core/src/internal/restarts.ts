/** When a program may restart. */
export {
  awaitsOtherSecret,
  findRestartObstacle,
  hasFailed,
  type Instance,
  isLastMoment,
  mayStillReturn,
  type ProgramSecret,
  USUAL_RESTART_MS,
} from '../rotation/pacing/restarts.ts';
