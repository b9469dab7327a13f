import { expect, it } from 'vitest';
import { chooseKind } from '../../secret-kinds/kinds.ts';
import { nothingSkipped, participant, tokenRotation } from '../model/participant.fixture.ts';
import type { Rotation } from '../model/phases.ts';
import { everyReaderKnown } from '../requirements/token-requirements.ts';
import { findReaderItems } from './reader-items.ts';

const NOW_MS = 1_000_000_000;
const MINUTE_MS = 60_000;
const startedBefore = (minutes: number): Partial<Rotation> => ({ startedAtMs: NOW_MS - minutes * MINUTE_MS });
const secondPass: Partial<Rotation> = { id: 'first-back', reason: 'planned' };

it.each<[string, Partial<Rotation>, number, boolean]>([
  ['from before the rotation', startedBefore(1), 2, false],
  ['from while the issuer created the version', startedBefore(2), 1, true],
  ['from the start of a long wait for the version', startedBefore(60), 59, false],
  ['from the first pass, during the second pass', secondPass, 60, true],
  ['from the day before, during the second pass', secondPass, 1_440, false],
])('in the accept phase, evaluates a search %s', (_when, changes, minutes, counts) => {
  const rotation = tokenRotation('accept', { startedAtMs: NOW_MS, phaseStartedAtMs: NOW_MS, ...changes });
  const unconnected = [{ name: 'web.service', version: rotation.from, isGuess: false, isListed: true }];
  const scan = { ...nothingSkipped, askedAtMs: NOW_MS - minutes * MINUTE_MS, copies: [], more: 0, unconnected };
  const host = participant('a', { seesUnits: true, scan });
  expect(everyReaderKnown(rotation).findMissing(host)).toEqual(counts ? null : { code: 'scan_pending' });
  const items = findReaderItems(rotation, { participants: [host] }, chooseKind({}).searchedIn);
  expect(items.some(({ code }) => code === 'reader_unconnected')).toBe(counts);
});
