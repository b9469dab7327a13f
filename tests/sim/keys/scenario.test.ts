import { it } from 'vitest';
import { expectScenarioToPass, TIMEOUT } from '../simulate.fixture.ts';

it('signs and encrypts only with versions that every reader has', TIMEOUT, () => {
  expectScenarioToPass('keys', { sweep: 30 });
});

it('keeps all data readable through the commands of an operator', TIMEOUT, () => {
  expectScenarioToPass('key-commands', { sweep: 30 });
});

it('keeps all data readable while a host is away, and through a restore', TIMEOUT, () => {
  expectScenarioToPass('key-absences', { sweep: 30 });
});
