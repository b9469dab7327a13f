import { needsRestart, type Properties } from '@rollcall/core/internal/units';
import { expect, it } from 'vitest';
import { assertWrappable } from './evaluate-unit.ts';

const running: Properties = { LoadState: 'loaded', ActiveState: 'active', Type: 'simple' };

function judge(properties: Properties, prefix = '-'): void {
  const files = { unitFiles: [], environmentFiles: [], settings: [], overriddenBy: undefined };
  const unit = { ...files, id: 'a.service', variables: new Map(), commands: [{ prefix, words: ['/a'] }] };
  assertWrappable({ ...unit, properties: { ...running, ...properties } }, ['/etc/a b'], '');
}

it.each<[Properties, string?]>([
  [{ Type: 'forking' }],
  [{ DynamicUser: 'yes' }],
  [{ MemoryDenyWriteExecute: 'yes' }],
  [{ RootImage: '/a.raw' }],
  [{}, '+'],
])('refuses %j, and names the command that fits', (properties, prefix) => {
  const hint = expect.stringContaining("connect a.service '/etc/a b'");
  expect(() => judge(properties, prefix)).toThrow(
    expect.objectContaining({ details: expect.objectContaining({ hint }) }),
  );
  expect(() => judge({})).not.toThrow();
});

it.each<[Properties, boolean]>([
  [{}, true],
  [{ TriggeredBy: 'a.socket' }, true],
  [{ TriggeredBy: 'a.timer' }, false],
  [{ Type: 'oneshot', ActiveState: 'activating' }, false],
  [{ ActiveState: 'inactive' }, false],
  [{ ActiveState: 'failed' }, false],
])('restarts only a running daemon: %j', (properties, restarts) => {
  expect(needsRestart({ ...running, ...properties })).toBe(restarts);
});
