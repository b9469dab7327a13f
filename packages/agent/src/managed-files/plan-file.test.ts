import { expect, it } from 'vitest';
import { tokenAssignment } from '../token-files/token-file.fixture.ts';
import { type FileFacts, planFile } from './plan-file.ts';

/** The file has version 1, and its host has switched to 2. */
function holdingAfter(facts: Partial<FileFacts>): unknown {
  const byHolding = new Map([1, 2].map((version) => [version, { content: Buffer.from(`v${version}`) }]));
  const held = tokenAssignment({ versions: [2, 1] });
  const usual = { byHolding, held, content: Buffer.from('v1'), left: 1, claims: [], restart: 'never' };
  const plan = planFile({ ...usual, ...facts } as unknown as FileFacts);
  return typeof plan === 'string' ? plan : plan.holding;
}

it.each<[Partial<FileFacts>, number]>([
  [{ units: { awaits: [], isRunning: false } }, 2],
  [{ units: { awaits: [], isRunning: true } }, 1],
  [{ units: { awaits: [2], isRunning: true } }, 2],
  [{ units: { awaits: [], isRunning: true }, restart: 'now' }, 2],
  [{ units: { awaits: [], isRunning: true }, claims: [{ kind: 'awaits', version: 2, id: 0 }] }, 2],
])('changes the file of a running unit only in the restart slot of a program that reads it: %j', (facts, holding) => {
  expect(holdingAfter(facts)).toBe(holding);
});
