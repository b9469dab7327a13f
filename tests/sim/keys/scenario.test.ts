import { it } from 'vitest';
import { expectScenarioToPass } from '../simulate.fixture.ts';

it('signs and encrypts only with versions that every reader has', () => {
  expectScenarioToPass('keys', { sweep: 30 });
});

it('keeps all data readable through the commands of an operator', () => {
  expectScenarioToPass('key-commands', { sweep: 30 });
});

it('keeps all data readable while a host is away, and through a restore', () => {
  expectScenarioToPass('key-absences', { sweep: 30 });
});
