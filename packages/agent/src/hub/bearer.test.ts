import { limits } from '@rollcall/core/limits';
import { describe, expect, it } from 'vitest';
import { assignment } from '../fleet.fixture.ts';
import { chooseBearer, freshBearerMemory, recordAccepted, recordRefused } from './bearer.ts';

const two = assignment({ versions: [1, 2], send: 2 });

/** Sends one bearer per second to a hub that accepts only one version. */
function sendTo(taken: number, master = two, attempts = 8, from = freshBearerMemory, startMs = 0) {
  let memory = from;
  const presented: number[] = [];
  for (let at = 0; at < attempts; at += 1) {
    const nowMs = startMs + at * 1_000;
    const version = chooseBearer(master, memory, nowMs)?.version;
    presented.push(version as number);
    memory =
      version === taken ? recordAccepted(master, memory, version, nowMs) : recordRefused(master, memory, version);
  }
  return { presented, memory };
}

describe('bearer selection', () => {
  it('uses the assigned version regardless of its position in the accept set', () => {
    expect(sendTo(2).presented).toEqual(Array(8).fill(2));
    expect(sendTo(1, assignment({ versions: [1, 2], send: 1 })).presented).toEqual(Array(8).fill(1));
  });

  it('falls back to the other version after two refusals, and keeps it while it works', () => {
    expect(sendTo(1).presented).toEqual([2, 2, 1, 1, 1, 1, 1, 1]);
  });

  it('retries the assigned version after a minute, and falls back again after one refusal', () => {
    const { memory } = sendTo(1);
    const later = sendTo(1, two, 4, memory, limits.otherBearerMs + 10_000);
    expect(later.presented).toEqual([2, 1, 1, 1]);
    expect(sendTo(2, two, 4, memory, limits.otherBearerMs + 10_000).presented).toEqual([2, 2, 2, 2]);
  });

  it('alternates when the hub refuses both versions', () => {
    expect(sendTo(9).presented).toEqual([2, 2, 1, 2, 1, 2, 1, 2]);
  });

  it('keeps sending the only version despite refusals', () => {
    expect(sendTo(9, assignment()).presented).toEqual(Array(8).fill(1));
  });

  it('returns nothing without an assignment or a heartbeat key', () => {
    expect(chooseBearer(undefined, freshBearerMemory, 0)).toBeUndefined();
    const without = assignment({ accept: [{ version: 1, value: { incarnation: 1, keys: {} } }] });
    expect(chooseBearer(without, freshBearerMemory, 0)).toBeUndefined();
  });
});
