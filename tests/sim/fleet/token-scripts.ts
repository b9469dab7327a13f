/**
 * Scripts that lead the simulator's `fleet` scenario through rotations of a shared token, including rollbacks, leaks
 * and restores. A script causes events that are rare in random runs. It fixes some settings (`knobs`) and `choices`,
 * and then plays its `cues` in order. A cue repeats an action until an event has occurred or a condition is true.
 */
import { call } from '../acts/callers.ts';
import { backUp, restore } from '../acts/restores.ts';
import { actAsTokenOperator, repoint } from '../acts/token-operator.ts';
import type { Cue, Script } from '../scripts/script.ts';
import type { TokenKnobs } from '../token-knobs.ts';
import type { World } from '../world.ts';
import { command, cutOff, MILD, reconnect, refused, settled, tokenCommand } from './cues.ts';

const SECRET = 'api';
/**
 * A single token with a short quiet window (the time for which the old version must be unused), so rotations are fast.
 */
const QUICK: Partial<TokenKnobs> = { secrets: [SECRET], quietWindowMs: 8_000, hasFiles: false };

const start: Cue<World> = tokenCommand('token rotation start');

/**
 * Returns a cue that advances the rotation every few seconds until `until` is reached. Each time, it first updates the
 * forgotten caller, whose own copy of the old version would otherwise block the rotation.
 */
export function advanceUntil(until: NonNullable<Cue<World>['until']>): Cue<World> {
  const act = (world: World): void => {
    if (world.tokens === undefined) return;
    repoint(world, world.tokens);
    actAsTokenOperator(world, world.tokens, 'token rotation advance');
  };
  return { until, act, everyMs: 2_000 };
}

/** Returns a cue in which a caller sends version 1 to the hub or to a listener, until the event `until` occurs. */
function callWithFirstVersion(until: string): Cue<World> {
  const act = (world: World): void => {
    const text = world.snapshot.tokenVersions.get(`${SECRET} 1`)?.text;
    if (world.tokens) call(world, world.tokens, { name: 'forgotten', secret: SECRET, tokenHost: undefined, text });
  };
  return { until, act, everyMs: 100 };
}

export const tokenScripts: readonly Script<World>[] = [
  {
    name: 'token-rotation',
    knobs: { ...MILD, faultyEvents: 0, wakeups: { lost: 0.3, repeated: 0.3, forged: 0.1 } },
    choices: { tokens: QUICK, reason: 'planned', auto: 'off' },
    cues: [
      settled,
      start,
      advanceUntil('token phase: switch'),
      advanceUntil('a token was rotated: planned'),
      callWithFirstVersion('/v1/whoami 401'),
      tokenCommand('token enable'),
      callWithFirstVersion('an enabled version was accepted'),
      tokenCommand('token disable'),
      tokenCommand('token destroy'),
    ],
    events: [
      ...['lost', 'repeated', 'forged'].map((fault) => `a wake-up was ${fault}`),
      'a caller got status 401',
      'operator: token rotation advance',
      'a heartbeat skipped a settled secret',
      'the tokens of a fleet converged',
      'check: token convergence: applied',
      'check: proof by use: applied',
    ],
  },
  {
    name: 'token-rollback',
    knobs: { ...MILD, doubled: 0.2 },
    choices: { tokens: QUICK, reason: 'planned', auto: 'off' },
    cues: [
      settled,
      tokenCommand('token create', refused('secret_exists')),
      start,
      tokenCommand('token rotation pause'),
      tokenCommand('token rotation resume'),
      advanceUntil('token phase: switch'),
      tokenCommand('token rotation rollback', 'token phase: reverting'),
      tokenCommand('token rotation advance', refused('rotation_moved_on')),
      advanceUntil('token phase: rolled_back'),
      tokenCommand('token participants', refused('no_such_participant')),
      tokenCommand('token participants'),
    ],
    events: ['token phase: withdrawing', 'a host sent a wrong proof'],
  },
  {
    name: 'token-undo',
    knobs: MILD,
    choices: { tokens: QUICK, reason: 'planned', auto: 'off' },
    cues: [
      settled,
      start,
      advanceUntil('a token was rotated: planned'),
      tokenCommand('token rotation undo', 'a finished rotation was reopened'),
      tokenCommand('restart the hub', 'the hub was stopped cleanly'),
      advanceUntil('token phase: rolled_back'),
    ],
  },
  {
    // The cues stop early, so that the seed's random faults and commands occur during the first step of the rollback.
    name: 'token-undo-faults',
    knobs: MILD,
    choices: { tokens: QUICK, reason: 'planned', auto: 'off' },
    cues: [
      settled,
      start,
      advanceUntil('a token was rotated: planned'),
      cutOff('agent-1'),
      tokenCommand('token rotation undo', 'a finished rotation was reopened'),
      reconnect,
    ],
  },
  {
    name: 'token-undo-restore',
    knobs: MILD,
    choices: { tokens: { ...QUICK, hasFiles: true }, reason: 'planned', auto: 'off' },
    cues: [
      settled,
      start,
      advanceUntil('a token was rotated: planned'),
      { act: backUp, until: ({ backup }) => backup !== undefined },
      tokenCommand('token rotation undo', 'a finished rotation was reopened'),
      settled,
      { act: restore },
      command('hub accept-restore'),
    ],
  },
  {
    name: 'token-leak',
    knobs: MILD,
    choices: { tokens: QUICK, reason: 'leak', auto: 'all' },
    cues: [
      settled,
      start,
      tokenCommand('token rotation rollback', refused('no_rollback')),
      callWithFirstVersion('a token was accepted before its deadline'),
      tokenCommand('token rotation exclude'),
      tokenCommand('token rotation set-deadline'),
      advanceUntil('a token was rotated: leak'),
    ],
  },
  {
    name: 'token-listeners',
    knobs: MILD,
    choices: { tokens: { ...QUICK, secrets: [SECRET, 'ci'] }, reason: 'planned', auto: 'off' },
    cues: [
      settled,
      tokenCommand('token rotation start', ({ snapshot }) => snapshot.tokenRotations.has(SECRET)),
      advanceUntil('token phase: switch'),
      callWithFirstVersion('a verifier was killed after a use of the retiring version'),
      tokenCommand('token create'),
      tokenCommand('repoint the forgotten caller'),
      tokenCommand('repoint the forgotten caller', 'two operators of a token acted at once'),
      tokenCommand('a listener accepts every token'),
      tokenCommand('restart a host', 'a host was stopped cleanly'),
      tokenCommand('restart the hub', 'the hub was stopped cleanly'),
    ],
  },
  {
    name: 'unverified-steps',
    knobs: { ...MILD, faultyEvents: 0 },
    choices: { tokens: { ...QUICK, hasFiles: true, hasOldScans: true }, reason: 'planned', auto: 'all' },
    cues: [
      settled,
      start,
      settled,
      { ...tokenCommand('token rotation accept', 'an automatic step passed an accepted item'), everyMs: 5_000 },
      advanceUntil('an operator confirmed an unverified step'),
    ],
    events: ['check: unverified items: applied'],
  },
  {
    name: 'token-restore',
    knobs: MILD,
    choices: { tokens: { ...QUICK, hasFiles: true }, reason: 'planned', auto: 'off' },
    cues: [
      settled,
      { act: backUp, until: ({ backup }) => backup !== undefined },
      start,
      settled,
      ...['agent-1', 'agent-2', 'agent-3'].map(cutOff),
      { act: restore },
      command('hub accept-restore'),
      tokenCommand('token rotation start', refused('hosts_unreported')),
      reconnect,
      { ...tokenCommand('token adopt', 'a restored hub adopted tokens'), everyMs: 2_000 },
    ],
  },
];
