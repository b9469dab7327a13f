/** Notes how a unit serves its callers before its program moves to loopback, and compares that afterward. */

import { isDeepStrictEqual } from 'node:util';
import { RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import { type RunOptions, readListen } from '../../run/read-options.ts';
import type { Machine } from '../../setup/machine.ts';
import {
  type Answer,
  compareAnswers,
  describeOpening,
  listLostSockets,
  mayBeRefusal,
  type Question,
  type UnitSockets,
} from './evaluate-move.ts';

export interface MoveGuard {
  /** Call this repeatedly while the ports are open. Throws `unit_strangers_admitted`. */
  checkStrangers(): Promise<void>;
  /** Call this once the program is up. Throws `unit_socket_lost`. */
  checkSockets(): Promise<void>;
}

type Prober = Pick<Machine, 'socketsOf' | 'ownAddresses' | 'askPort'>;
type PortFlags = Pick<RunOptions, 'listen' | 'hold' | 'sharePort' | 'exemptPath'>;

/** `ports` are those that the program is about to give up. */
export async function guardMove(
  machine: Prober,
  unit: string,
  flags: PortFlags,
  ports: readonly number[],
): Promise<MoveGuard> {
  const sockets = await machine.socketsOf(unit, ports);
  const refused = new Map<Question, Answer>();
  for (const question of listQuestions(flags, sockets, machine.ownAddresses())) {
    const answer = await machine.askPort(question);
    // An answer that differs each time proves nothing.
    if (mayBeRefusal(answer) && isDeepStrictEqual(answer, await machine.askPort(question)))
      refused.set(question, answer);
  }
  return {
    async checkStrangers() {
      for (const [question, before] of refused) {
        const after = await machine.askPort(question);
        const verdict = compareAnswers(before, after);
        if (verdict === 'kept') refused.delete(question);
        if (verdict !== 'opened') continue;
        const cause = `At port ${question.port}, a caller from ${question.host} got ${describeOpening(before, after)}.`;
        throw new RollcallError('unit_strangers_admitted', { cause });
      }
    },
    async checkSockets() {
      const lost = listLostSockets(sockets, await machine.socketsOf(unit, []), ports);
      if (lost.length > 0) throw new RollcallError('unit_socket_lost', { lost: lost.map((one) => printable(one)) });
    },
  };
}

/** Only where the unit itself listens now, and where a caller without a token will reach it. */
function listQuestions(flags: PortFlags, { tcp }: UnitSockets, addresses: readonly string[]): Question[] {
  const paths = flags.listen && !flags.sharePort ? (flags.exemptPath ?? []) : ['/'];
  return (flags.listen ?? flags.hold ?? []).flatMap((text) => {
    const { host: front = '::', port } = readListen(flags.listen ? '--listen' : '--hold', text);
    const host = addresses.find(
      (own) => covers(front, own) && tcp.some((one) => one.port === port && covers(one.address, own)),
    );
    return host === undefined ? [] : paths.map((path) => ({ host, port, path }));
  });
}

function covers(listener: string, address: string): boolean {
  return listener === address || listener === '::' || (listener === '0.0.0.0' && !address.includes(':'));
}
