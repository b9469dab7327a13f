/** What `service remove` says about a unit, a front or a file. */

import { printable } from '@rollcall/core/wording';
import type { Removed, UnitRemoved } from '../../connect/disconnect.ts';
import type { Result } from '../../verb.ts';
import { type View, wrap } from '../page.ts';
import { portsOf } from './front.ts';

export function describeRemoved(name: string, removed: Removed, { width }: View): Result {
  if (removed.kind === 'unit') return describeUnit(removed, width);
  if (removed.kind === 'reloaded') {
    const { unit, released } = removed;
    const text = [
      `Disconnected ${unit}.`,
      ...released.map(formatReleased),
      'Rotations no longer reload or check the unit.',
    ];
    return { json: { name, changed: true, unit, restarted: false, released }, text };
  }
  if (removed.kind === 'nothing')
    return { json: { name, changed: false }, text: [`${printable(name)} is not connected.`] };
  const text = removed.kind === 'front' ? `Removed ${removed.front.front}.` : formatReleased(removed.path);
  return { json: { name, changed: true }, text: [text] };
}

function describeUnit({ connection, front, restarted, released }: UnitRemoved, width: number): Result {
  const { name, unit, needs, isWrapped } = connection;
  const text = [
    isWrapped
      ? `Removed the drop-in of ${unit}.${restarted ? ' It has restarted, and is running.' : ''}`
      : `Disconnected ${unit}.`,
    ...(front
      ? [
          `Callers reach ${portsOf(front)} directly again${front.check ? ', and only the server checks their token' : ''}.`,
        ]
      : []),
    ...needs.map((one) =>
      released.includes(one) ? formatReleased(one) : `${printable(one)} stays connected for other programs.`,
    ),
    'Rotations no longer restart the unit.',
  ];
  return {
    json: { name, changed: true, unit, restarted, released },
    text: text.flatMap((line) => wrap(line, width)),
  };
}

function formatReleased(need: string): string {
  return need.includes('/')
    ? `${printable(need)} keeps its current secret, and is no longer updated.`
    : `Removed the grant ${need}.`;
}
