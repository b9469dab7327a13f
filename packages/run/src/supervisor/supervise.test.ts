import { type Handover, NO_ANSWER } from '@rollcall/core/internal/run';
import { describe, expect, it } from 'vitest';
import type { Token, Tokens } from '../plan.ts';
import { isReplacing, needsWatchdog, programOf, versionClaimsOf } from './describe.ts';
import { waitLimitMs } from './restart.ts';
import type { Answer, SupervisorAction, SupervisorEvent, SupervisorState, Transition } from './state.ts';
import { startSupervisor, supervise } from './supervise.ts';

const TURN: Answer = { agent: 'current', hasTurn: true, isNoted: false };
const NO_TURN: Answer = { ...TURN, hasTurn: false };
const tokenOf = (version: number): Token => ({ version, token: `token-${version}` });
const fileOf = (send: number, ...others: number[]): Tokens => ({
  send,
  accept: [send, ...others].map(tokenOf),
  disabled: [],
});

/** A wrapper with two secrets. It answers `ask_agent` and `start` by itself, and returns all other actions as text. */
class Bench {
  files: (Tokens | undefined)[] = [fileOf(1), fileOf(7)];
  answer = TURN;
  cannotStart = false;
  isWorse = false;
  nowMs = 0;
  state: SupervisorState;

  constructor(handover: Handover) {
    const limits = { drainTimeoutMs: 30_000, startTimeoutMs: 30_000, adaptsStartTimeout: true };
    const settings = { id: 9, service: 'web', budget: '1', secrets: ['a', 'b'], restarts: true, handover, ...limits };
    const first = startSupervisor(settings, this.files, 0);
    this.state = first.state;
    this.#apply(first);
  }

  /** Such as `up 1 7`. */
  get told(): string {
    const a = programOf(this.state, 0);
    const b = programOf(this.state, 1);
    return `${a.state} ${a.version} ${b.version}${a.status === undefined ? '' : ` status ${a.status}`}`;
  }

  get claims(): string[] {
    return versionClaimsOf(this.state, 0, 5).map(({ kind, version }) => `${kind} ${version}`);
  }

  tell(event: SupervisorEvent): string {
    return this.#apply(supervise(this.state, this.nowMs, event)).join(', ');
  }

  poll(afterMs = 0): string {
    this.nowMs += afterMs;
    return this.tell({ type: 'polled', files: this.files, isWorse: this.isWorse });
  }

  send(send: number, ...others: number[]): string {
    this.files = [fileOf(send, ...others), this.files[1]];
    return this.poll();
  }

  ready(afterMs = 0): string {
    this.nowMs += afterMs;
    return this.tell({ type: 'ready', run: this.state.run.id, isWorse: false });
  }

  exit(status: number, run = this.state.run.id): string {
    return this.tell({ type: 'exited', run, ending: { status } });
  }

  /** Completes the drain, if any, and the stop of a process. */
  stop(run = this.state.run.id): string {
    this.tell({ type: 'drained' });
    this.exit(0, run);
    return this.tell({ type: 'stopped', run });
  }

  stayUp(): string {
    this.ready();
    return this.poll(this.state.settings.handover === 'closes' ? 30_000 : 5_000);
  }

  #apply({ state, actions }: Transition): string[] {
    this.state = state;
    return actions.flatMap((action) => this.#perform(action)).filter((text) => text !== '');
  }

  #perform(action: SupervisorAction): string {
    if (action.type === 'ask_agent')
      return this.tell({ type: 'answered', answer: this.answer, cannotStart: this.cannotStart });
    if (action.type === 'signal') return `${action.signal} ${action.run}`;
    if (action.type !== 'start') return 'run' in action ? `${action.type} ${action.run}` : action.type;
    const versions = action.rollbackTo ?? this.files.map((file) => file?.send ?? 0);
    this.tell({ type: 'started', tokens: versions.map(tokenOf) });
    return `start ${action.run} with ${versions.join(' ')}`;
  }
}

function running(handover: Handover): Bench {
  const bench = new Bench(handover);
  bench.stayUp();
  return bench;
}

/** Version 2 has failed, and the program runs with version 1 again. */
function failed(): Bench {
  const bench = running('holds');
  bench.send(2, 1);
  bench.stop();
  bench.exit(7);
  bench.stop();
  bench.stayUp();
  return bench;
}

describe('a restart', () => {
  it.each<[Answer['agent'], boolean, number[], boolean]>([
    ['current', true, [1], true],
    ['current', false, [1], false],
    ['current', false, [], false],
    ['none', true, [1], true],
    ['none', false, [], false],
    ['earlier', false, [1], true],
    ['cluster', true, [1], true],
    ['cluster', false, [1], false],
    ['cluster', false, [], true],
  ])('with the agent %s, the restart slot %s and the old versions %j begins: %s', (agent, hasTurn, old, begins) => {
    const bench = running('holds');
    bench.answer = { agent, hasTurn, isNoted: false };
    expect(bench.send(2, ...old)).toBe(begins ? 'drain 1' : '');
  });

  it('keeps the old process if the new one cannot start, until the old version is no longer accepted', () => {
    const bench = running('holds');
    bench.cannotStart = true;
    expect([bench.send(2, 1), bench.poll(60_000), bench.told]).toEqual(['', '', 'failed 1 7 status 126']);
    expect(bench.claims).toContain('failed 2');
    expect([bench.send(1), bench.told]).toEqual(['', 'up 1 7']);
    expect([bench.send(3, 1), bench.send(3)]).toEqual(['', 'drain 1']);
  });

  it('asks the agent only while a restart is due and every file is readable', () => {
    const bench = running('holds');
    const poll = (...files: (Tokens | undefined)[]) =>
      supervise(bench.state, bench.nowMs, { type: 'polled', files, isWorse: false }).actions;
    expect(poll(fileOf(1, 2), fileOf(7))).toEqual([]);
    expect(poll(fileOf(2, 1), undefined)).toEqual([]);
    expect(poll(fileOf(2, 1), fileOf(7))).toEqual([{ type: 'ask_agent' }]);
  });

  it('takes all current versions, and reports them once the process has stayed up', () => {
    const bench = running('holds');
    expect([bench.told, bench.send(2, 1), bench.told]).toEqual(['up 1 7', 'drain 1', 'restarting 1 7']);
    bench.files[1] = fileOf(8, 7);
    bench.poll(700);
    expect([bench.stop(), bench.ready(300)]).toEqual(['start 2 with 2 8', 'serve 2']);
    expect([bench.poll(4_999), bench.told]).toEqual(['', 'restarting 1 7']);
    expect(bench.claims).toEqual(['holds 2', 'restarts 2', 'holds 1', 'restarts 1']);
    expect([bench.poll(1), bench.told, bench.claims]).toEqual(['log_restart', 'up 2 8', ['holds 2', 'restarts 2']]);
    expect(programOf(bench.state, 0).restartMs).toBe(1_000);
  });

  it('without a port must stay up for the whole start timeout, even if a newer version arrives', () => {
    const bench = running('closes');
    expect([bench.send(2, 1), bench.stop()]).toEqual(['stop 1', 'start 2 with 2 7']);
    expect([bench.send(3, 2), bench.poll(29_999), bench.told]).toEqual(['', '', 'restarting 1 7']);
    expect([bench.poll(1), bench.told, bench.poll()]).toEqual(['log_restart', 'up 2 7', 'stop 2']);
  });

  it.each([true, false])('is interrupted when its version is no longer accepted (process is ready: %s)', (isReady) => {
    const bench = running('holds');
    bench.send(2, 1);
    bench.stop();
    if (isReady) bench.ready();
    expect([bench.send(3, 2), bench.send(3)]).toEqual(['', isReady ? 'drain 2' : 'stop 2']);
    expect(bench.stop()).toBe('start 3 with 3 7');
  });

  it('may interrupt the health test of the first start', () => {
    const bench = new Bench('closes');
    expect([bench.told, bench.send(2, 1), bench.told]).toEqual(['starting 1 7', 'stop 1', 'restarting 1 7']);
  });

  it('waits less for a process whose version is no longer accepted', () => {
    const bench = running('holds');
    bench.send(2, 1);
    expect(waitLimitMs(bench.state, 1)).toBe(30_000);
    bench.send(2);
    expect(waitLimitMs(bench.state, 1)).toBe(2_000);
  });

  it('is hidden from systemd, whose watchdog is fed until the start timeout', () => {
    const bench = running('holds');
    const unit = () => [isReplacing(bench.state), needsWatchdog(bench.state, bench.nowMs)];
    expect(unit()).toEqual([false, false]);
    bench.send(2, 1);
    expect(unit()).toEqual([true, true]);
    bench.stop();
    bench.stayUp();
    expect(unit()).toEqual([false, true]);
    bench.poll(25_000);
    expect(unit()).toEqual([false, false]);
  });
});

describe('a failed restart', () => {
  it('rolls back without a restart slot, even after the process was ready', () => {
    const bench = running('holds');
    bench.send(2, 1);
    bench.answer = NO_TURN;
    bench.stop();
    bench.ready();
    expect([bench.exit(7), bench.told]).toEqual(['log_failure, stop 2', 'failed 1 7 status 7']);
    expect([bench.stop(), bench.stayUp(), bench.told]).toEqual(['start 3 with 1 7', '', 'failed 1 7 status 7']);
    expect(bench.claims).toEqual(['holds 1', 'restarts 1', 'failed 2']);
  });

  it('is retried in a restart slot with growing delays, and is reported until a retry has stayed up', () => {
    const bench = failed();
    expect(bench.poll(54_999)).toBe('');
    bench.answer = NO_TURN;
    expect(bench.poll(1)).toBe('');
    bench.answer = TURN;
    expect([bench.poll(), bench.stop(), bench.exit(8)]).toEqual(['drain 3', 'start 4 with 2 7', 'log_failure, stop 4']);
    bench.stop();
    bench.stayUp();
    expect([bench.poll(234_999), bench.poll(1)]).toEqual(['', 'drain 5']);
    bench.stop();
    expect([bench.ready(), bench.told]).toEqual(['serve 6', 'failed 1 7 status 8']);
    expect([bench.poll(5_000), bench.told]).toEqual(['log_restart', 'up 2 7']);
  });

  it.each([
    [[1, 2], '', 'up 1 7'],
    [[3, 1], 'drain 3', 'failed 1 7 status 7'],
    [[2], 'drain 3', 'failed 1 7 status 7'],
  ])('reacts to the versions %j with the actions %j', ([send = 0, ...others], actions, told) => {
    const bench = failed();
    expect([bench.send(send, ...others), bench.told]).toEqual([actions, told]);
  });

  it.each([[[1]], [[]]])('reports the program as lost if no version starts, with the old versions %j', (old) => {
    const bench = running('holds');
    bench.send(2, ...old);
    bench.stop();
    if (old.length > 0) expect([bench.exit(7), bench.stop()]).toEqual(['log_failure, stop 2', 'start 3 with 1 7']);
    expect([bench.exit(3), bench.told]).toEqual(['close', 'lost 1 7 status 3']);
  });

  it('waits twice as long as a slow first start took, and then rolls back', () => {
    const bench = new Bench('holds');
    expect([bench.poll(30_000), bench.claims.at(-1), bench.ready(10_000)]).toEqual([
      'log_silence',
      'failed 1',
      'serve 1',
    ]);
    bench.send(2, 1);
    bench.stop();
    expect([bench.poll(79_999), bench.poll(1)]).toEqual(['', 'log_failure, stop 2']);
    expect(bench.told).toBe(`failed 1 7 status ${NO_ANSWER}`);
  });

  it('keeps waiting for a slow process if no rollback is possible', () => {
    const bench = running('holds');
    bench.send(2);
    bench.stop();
    expect([bench.poll(30_000), bench.told]).toEqual(['log_silence', `failed 1 7 status ${NO_ANSWER}`]);
    expect([bench.poll(600_000), bench.stayUp(), bench.told]).toEqual(['', 'log_restart', 'up 2 7']);
  });

  it('can be detected later from rejected requests, and is then not retried', () => {
    const bench = running('holds');
    bench.send(2, 1);
    bench.stop();
    bench.stayUp();
    bench.isWorse = true;
    expect([bench.poll(), bench.told, bench.stop()]).toEqual([
      'log_failure, drain 2',
      'failed 1 7',
      'start 3 with 1 7',
    ]);
    bench.stayUp();
    expect([bench.poll(86_400_000), bench.claims.at(-1)]).toEqual(['', 'refused 2']);
  });
});

describe('a restart that starts the new process beside the old one', () => {
  /** The new process has had the traffic for a second. */
  function handedOver(): Bench {
    const bench = running('overlaps');
    bench.send(2, 1);
    bench.ready();
    bench.poll(2_500);
    bench.poll(1_000);
    return bench;
  }

  it('moves the traffic and the missed signals halfway, and keeps the old process and the restart slot until the end', () => {
    const bench = running('overlaps');
    const reload = () => bench.tell({ type: 'signaled', signal: 'SIGHUP' });
    expect([bench.send(2, 1), bench.ready(), bench.poll(2_499)]).toEqual(['start 2 with 2 7', '', '']);
    expect([reload(), bench.poll(1), reload()]).toEqual(['SIGHUP 1', 'serve 2, SIGHUP 2', 'SIGHUP 2, SIGHUP 1']);
    expect([bench.poll(2_499), bench.told]).toEqual(['', 'restarting 1 7']);
    expect([bench.poll(1), bench.told]).toEqual(['retire 1, log_restart', 'up 2 7']);
    expect([bench.claims.includes('holds 1'), isReplacing(bench.state), bench.send(3, 2, 1)]).toEqual([true, true, '']);
    bench.stop(1);
    expect([bench.claims.includes('holds 1'), bench.poll()]).toEqual([false, 'start 3 with 3 7']);
  });

  it('returns the traffic to the old process if requests crash the new one', () => {
    const bench = handedOver();
    expect([bench.exit(3), bench.told]).toEqual(['log_failure, serve 1, stop 2', 'failed 1 7 status 3']);
  });

  it('returns the traffic to the old process if the new one refuses requests', () => {
    const bench = handedOver();
    bench.isWorse = true;
    expect([bench.poll(), bench.told]).toEqual(['log_failure, serve 1, retire 2', 'failed 1 7']);
  });

  it('stops both processes after SIGTERM, and leaves the traffic where it is', () => {
    const bench = handedOver();
    expect([bench.tell({ type: 'signaled', signal: 'SIGTERM' }), bench.exit(1)]).toEqual([
      'SIGTERM 2, retire 1',
      'close',
    ]);
    expect(bench.told).toBe('stopped 1 7 status 1');
  });

  it('stops either process once its version is no longer accepted', () => {
    expect([handedOver().send(2), handedOver().send(1)]).toEqual(['retire 1', 'serve 1, retire 2']);
    const bench = running('overlaps');
    expect([bench.send(2, 1), bench.send(2), bench.exit(3)]).toEqual(['start 2 with 2 7', 'stop 1', 'close']);
    expect(bench.told).toBe('lost 1 7 status 3');
  });

  it('stops the old process first if its version is no longer accepted', () => {
    const bench = running('overlaps');
    expect([bench.send(2), bench.stop(), bench.exit(3)]).toEqual(['drain 1', 'start 2 with 2 7', 'close']);
  });

  it('never touches the old process for a broken release', () => {
    const bench = running('overlaps');
    bench.send(2, 1);
    bench.ready();
    expect([bench.exit(3), bench.told]).toEqual(['log_failure, stop 2', 'failed 1 7 status 3']);
    expect([bench.stop(2), bench.poll(59_999), bench.poll(1)]).toEqual(['', '', 'start 3 with 2 7']);
    expect(bench.poll(30_000)).toBe('log_failure, stop 3');
  });

  it('gives the traffic to the new process at once if the old one crashes', () => {
    const bench = running('overlaps');
    bench.send(2, 1);
    bench.ready();
    expect([bench.exit(9, 1), bench.told]).toEqual(['serve 2, stop 1', 'restarting 1 7']);
    expect([bench.poll(5_000), bench.told]).toEqual(['log_restart', 'up 2 7']);
  });
});

describe('the exit of the program', () => {
  const moments: Record<string, () => Bench> = {
    starting: () => new Bench('holds'),
    up: () => running('holds'),
    failed,
    ...Object.fromEntries(
      (['closes', 'holds', 'overlaps'] as const).map((handover) => [
        `restarting, if it ${handover}`,
        () => {
          const bench = running(handover);
          bench.send(2, 1);
          return bench;
        },
      ]),
    ),
  };

  it.each(Object.entries(moments))('after SIGTERM is a stop while the program is %s', (_, create) => {
    const bench = create();
    expect(bench.tell({ type: 'signaled', signal: 'SIGTERM' })).toMatch(/^SIGTERM/);
    expect([bench.poll(600_000), bench.exit(1), bench.told]).toEqual(['', 'close', 'stopped 1 7 status 1']);
  });

  it.each([
    [0, 'stopped'],
    [1, 'crashed'],
  ])('with status %i outside a restart is %s', (status, state) => {
    const bench = running('holds');
    expect([bench.exit(status), bench.told]).toEqual(['close', `${state} 1 7 status ${status}`]);
  });

  it.each([
    ['SIGTERM', 'stopped'],
    ['SIGHUP', 'crashed'],
  ] as const)('that is noticed just before %s is %s', (signal, state) => {
    const bench = running('closes');
    bench.exit(143);
    bench.tell({ type: 'closed' });
    bench.tell({ type: 'signaled', signal });
    expect(bench.told).toBe(`${state} 1 7 status 143`);
  });

  it('follows the withdrawal of a secret, even without a restart slot', () => {
    const bench = running('holds');
    bench.answer = NO_TURN;
    bench.files[1] = { accept: [], disabled: [] };
    expect(bench.poll()).toBe('close');
    expect(bench.state.step).toMatchObject({ exit: { code: 'run_secret_withdrawn', cause: 'b' } });
  });

  it.each<[Partial<Answer>, string[]]>([
    [{ isNoted: true }, ['exit']],
    [{ agent: 'earlier' }, ['exit']],
    [{ agent: 'none' }, ['exit']],
    [{}, ['', '', 'exit']],
  ])('waits for an agent that answers %j, at most two seconds', (answer, expected) => {
    const bench = running('holds');
    bench.answer = { ...NO_TURN, ...answer };
    bench.exit(1);
    const actions = [bench.tell({ type: 'closed' }), bench.poll(1_999), bench.poll(1)];
    expect(actions.slice(0, expected.length)).toEqual(expected);
  });
});

it.each([
  [true, ''],
  [false, 'stop 1'],
])('restarts a program that outlasts SIGINT, unless that is the stop signal of its unit (%j)', (isFinal, actions) => {
  const bench = new Bench('closes');
  bench.poll(30_000);
  bench.tell({ type: 'signaled', signal: 'SIGINT', isFinal });
  bench.poll(31_000);
  expect(bench.send(2, 1)).toBe(actions);
});
