/** `--token-out FILE`, for commands that create a token. */

import { RollcallError } from '@rollcall/core/errors';
import { printable } from '@rollcall/core/wording';
import type { Verb } from '../verb.ts';

const option = {
  flags: '--token-out <file>',
  description: 'write the token to a new file with mode 0600 instead of printing it',
};

const reasons: Readonly<Record<string, string>> = {
  EEXIST: 'it already exists',
  ENOENT: 'its directory does not exist',
  EACCES: 'permission denied',
};

/** Adds the option to a verb whose JSON result has a `token`. */
export function withTokenOut(verb: Verb): Verb {
  return {
    ...verb,
    options: [...verb.options, option],
    run: async (context, args, options) => {
      const { tokenOut: path } = options as { readonly tokenOut?: string };
      if (path === undefined) return verb.run(context, args, options);
      // The hub returns a token only once, so a bad path must fail before the request.
      const file = await context.io.files.create(path).catch(unwritable({ file: path }));
      try {
        const result = await verb.run(context, args, options);
        const { token, ...rest } = result.json as { readonly token: string };
        const hint = 'The hub created the token, but it was not saved. Fix the problem and create another token.';
        await file.write(`${token}\n`).catch(unwritable({ file: path, hint }));
        return { ...result, json: { ...rest, tokenFile: path }, text: [`Wrote the token to ${printable(path)}.`] };
      } catch (error) {
        await file.remove();
        throw error;
      }
    },
  };
}

function unwritable(details: Readonly<Record<string, string>>): (cause: unknown) => never {
  return (cause) => {
    const { code = 'unknown error' } = cause as NodeJS.ErrnoException;
    throw new RollcallError('file_unwritable', { ...details, reason: reasons[code] ?? code }, { cause });
  };
}
