import { describe, expect, it } from 'vitest';
import { type Host, hostWith } from './host.fixture.ts';

const SWITCH = { wanted: 2, isInCutover: true };

function hostInRotation(changes: Partial<Host> = {}): Host {
  const host = hostWith(changes);
  host.pass(1, { accepted: [1, 2], isInCutover: false });
  return host;
}

describe('a unit in a cutover', () => {
  it.each(['failed', 'inactive'] as const)('starts again if it has exited as %s during the rotation', (state) => {
    const host = hostInRotation();
    host.app.state = state;
    expect(host.pass(10)).toBe('');
    expect([host.pass(60, SWITCH), host.app.state, host.loaded]).toEqual(['write 2,start', 'running', 2]);
    expect(host.memory.state.name).toBe('idle');
  });

  it('reports a failure if it cannot start again', () => {
    const host = hostInRotation({ failsWith: 2 });
    host.app.state = 'failed';
    host.pass(1);
    host.pass(10, SWITCH);
    expect(host.cause).toContain('exited with status 1');
  });

  it.each([
    ['an operator has stopped it', {}, { state: 'inactive', wasStopped: true }],
    ['it is a task that has finished', { areTasks: true }, { state: 'inactive' }],
  ] as const)('stays down if %s', (_, changes, exit) => {
    const host = hostInRotation(changes);
    Object.assign(host.app, exit);
    host.pass(10);
    expect(host.pass(60, SWITCH)).toBe('');
  });

  it('stays down if it had crashed before the rotation', () => {
    const host = hostWith();
    host.pass(1, { accepted: [1] });
    host.app.state = 'failed';
    host.pass(10);
    expect(host.pass(60, { ...SWITCH, accepted: [1, 2] })).toBe('');
  });

  it('stays down if an operator has reset its failure', () => {
    const host = hostInRotation();
    host.app.state = 'failed';
    host.pass(10);
    host.app.state = 'inactive';
    host.pass(10);
    expect(host.pass(60, SWITCH)).toBe('');
  });

  it('restarts at once even if it has only just started, unlike in an ordinary switch', () => {
    const host = hostInRotation();
    Object.assign(host.app, { run: 2, startedAtMs: host.nowMs });
    expect(host.pass(5, { wanted: 2 })).toBe('');
    expect(host.pass(3, SWITCH)).toBe('write 2,restart');
  });
});
