/** The places of a managed file, in its drop-in. They are a comment, because 0.5.0 does not start with an unknown setting. */

import { RollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import type { Approval } from '@rollcall/core/internal/managed-files';

const LINE = /^# Approved: (.*)\r?\n?/m;
const MAX_NAMES = 1_024;
const name = decode.text(4_096);
const place = decode.object({
  name,
  user: decode.optional(name),
  hasUserElsewhere: decode.ifTrue,
  between: decode.optional(decode.text(2)),
});
const kept = decode.optional(decode.list(decode.object({ name, version: decode.integer(1) }), MAX_NAMES));
const approval = decode.object({ places: decode.list(place, MAX_NAMES), skipped: decode.list(name, MAX_NAMES), kept });

export function readApproval({ file, text }: { readonly file: string; readonly text: string }): Approval | undefined {
  const [, json] = LINE.exec(text) ?? [];
  try {
    return json === undefined ? undefined : approval(JSON.parse(json), 'approval');
  } catch {
    const problem = 'its line "# Approved:" is damaged; delete this file, and repeat `rollcall service connect`';
    throw new RollcallError('config_invalid', { problems: [`${file}: ${problem}`] });
  }
}

export function withoutApproval(text: string): string {
  return text.replace(LINE, '');
}

export function withApproval(text: string, approved: Approval): string {
  return `${withoutApproval(text).trimEnd()}\n# Approved: ${JSON.stringify(approved)}\n`;
}
