/**
 * A login has one password, so a new one takes two legs: to a second login, and back. Each leg is a whole rotation. Only
 * the id ties the way back to the first leg, so the stored form is that of any rotation.
 */
import type { Rotation } from './phases.ts';

/** A leak can take over a way back that has no value yet. It keeps the id, and its own way back gets a number. */
const BACK = /-back(\d*)$/;

export function isSecondPass({ id, reason }: Pick<Rotation, 'id' | 'reason'>): boolean {
  return reason === 'planned' && BACK.test(id);
}

export function secondPassIdOf(id: string): string {
  return BACK.test(id) ? id.replace(BACK, (_all, count: string) => `-back${Number(count || 1) + 1}`) : `${id}-back`;
}

export function firstPassIdOf(id: string): string {
  return id.replace(BACK, (_all, count: string) =>
    count === '' ? '' : `-back${count === '2' ? '' : Number(count) - 1}`,
  );
}
