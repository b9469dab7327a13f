import { expect, it } from 'vitest';
import { expectControlToFail, expectScenarioToPass } from '../simulate.fixture.ts';

function expectTwoRotationsPerSeed(outputs: readonly string[]): void {
  for (const output of outputs)
    expect(output).toContain(` ${2 * Number(/^(\d+) seeds,/m.exec(output)?.[1])} a rotation finished`);
}

it('finishes rotations without cutting off a hidden caller unannounced', () => {
  expectTwoRotationsPerSeed(expectScenarioToPass('hidden-callers', { sweep: 15 }));
});

it('finds callers although every fault is timed to hide them', () => {
  expectTwoRotationsPerSeed(expectScenarioToPass('worst-case-callers', { sweep: 4 }));
});

it('ends unattended rotations without refusing a known caller', () => {
  expectTwoRotationsPerSeed(expectScenarioToPass('unattended', { sweep: 12 }));
});

it('reports a rotation as verified only if every server accepts every client', () => {
  expectScenarioToPass('verified', { sweep: 12 });
});

it('fails if callers pause for longer than the quiet window', () => {
  expectControlToFail('rare-callers', /was cut off unannounced/);
});
