/** Refuses a file that is meant to contain only a secret, and has something around it. */

import { isEnvFile } from '@rollcall/core/keys';
import { decodeText } from '@rollcall/core/text';
import { usageError } from '../usage-error.ts';
import { commandFor, type Input, SECRET_WORD } from './select-variable.ts';

/** What tools and people put around a value: its form, the reason for the refusal, and the fix. */
const wrappings: readonly (readonly [RegExp, string, string])[] = [
  [/^(["'`]).*\1[,;]?$/s, 'the value is in quotes', 'Remove them, for example with `jq -r`.'],
  [/^[{[]\s*["{].*[}\]]$/s, 'this looks like JSON', 'Extract the value, for example with `jq -r .token`.'],
  [/^#.*\n|\s#/, 'the file has a comment', 'Remove the comment.'],
];

/** Throws `usage` for an environment file, quotes, JSON or a comment. */
export function assertOnlyValue(input: Input): void {
  const text = decodeText(input.bytes)?.trim() ?? '';
  if (isEnvFile(input.bytes)) {
    const [name = ''] = text.split('=', 1);
    if (/\s/.test(text) || SECRET_WORD.test(name) || name === name.toUpperCase() || /^[a-z_]{3,}$/.test(name)) {
      throw usageError('this looks like an environment file', `${input.orLiteral} Otherwise: ${commandFor(input)}`);
    }
    input.note(`the text before = is part of the secret; for NAME=value, use ${input.flags.envFile}`);
  }
  const wrapping = wrappings.find(([form]) => form.test(text));
  if (wrapping !== undefined) throw usageError(wrapping[1], `${wrapping[2]} ${input.orLiteral}`);
}
