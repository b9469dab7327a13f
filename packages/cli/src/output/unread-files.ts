/** Formats the managed files of a rotation that no process is known to have read since they changed. */
import { printable } from '@rollcall/core/wording';
import type { RotationStatus } from '@rollcall/protocol';
import { formatNames, type View } from './page.ts';
import type { Cell } from './table.ts';

type Field = readonly [string, Cell];

const UNREAD =
  'No program is known to have read the file since it changed. A job that uses it may not have run yet. If a daemon uses the file, restart the daemon, and connect its unit.';
const UNKNOWN = 'The file system does not record whether a program has read the new version.';

/** Returns one row for each path, with its hosts, and an explanation after each group of rows. */
export function unreadFields({ unreadFiles = [] }: RotationStatus, { style }: View): Field[] {
  const group = (label: string, files: typeof unreadFiles, explanation: string): Field[] => {
    const rows = [...Map.groupBy(files, ({ path }) => path)].map(([path, same], at): Field => {
      const text = `${printable(path)} on ${formatNames(same.map(({ host }) => host))}`;
      return [at === 0 ? label : '', { text, paint: style.warn }];
    });
    return rows.length === 0 ? [] : [...rows, ['', explanation]];
  };
  const { unread = [], unknown = [] } = Object.groupBy(unreadFiles, ({ reads }) =>
    reads === 'unread' ? 'unread' : 'unknown',
  );
  return [...group('not read', unread, UNREAD), ...group('cannot tell', unknown, UNKNOWN)];
}
