/** The administrator's login. Its password stays in the memory of this command. */
import { describeError } from '@rollcall/platforms/internal/error-text';
import { type Administrator, SetupRefusal } from '@rollcall/platforms/internal/issuers';
import { readSecretText } from '../input/input-file.ts';
import { usageError } from '../usage-error.ts';
import type { Context } from '../verb.ts';
import { setupFailure } from './failure.ts';

export interface AdminOptions {
  readonly admin?: string;
  readonly adminPasswordFile?: string;
}

const HINT =
  'Check that the database server is running. Specify its administrator with --admin USER, and give the password with --admin-password-file FILE. If the server is a Compose service, add --env-file with the project’s file that contains the login. Nothing was changed.';

export async function readAdministrator(
  context: Context,
  { admin, adminPasswordFile }: AdminOptions,
): Promise<Administrator> {
  const { stdin, stderr } = context.io;
  if (admin !== undefined && !/^[^:\p{Cc}]+$/u.test(admin))
    throw usageError('--admin takes only the name of a user', 'Give the password with --admin-password-file FILE.');
  const given =
    adminPasswordFile === undefined ? undefined : passwordIn(await readSecretText(context, adminPasswordFile));
  return {
    user: admin,
    async logIn(user, attempt) {
      const fail = (error: unknown): never => {
        if (error instanceof SetupRefusal) throw error;
        throw setupFailure(`cannot log in as ${user}: ${describeError(error)}`, HINT);
      };
      return attempt(given).catch(async (error: unknown) => {
        if (error instanceof SetupRefusal || given !== undefined || !stdin.isTerminal || !stderr.isTerminal)
          return fail(error);
        const typed = await stdin.ask(`Password of the administrator ${user}: `, { isHidden: true });
        return typed === '' ? fail(error) : attempt(typed).catch(fail);
      });
    },
  };
}

function passwordIn(text: string): string {
  const password = text.trim();
  if (/^.+$/.test(password)) return password;
  throw usageError('--admin-password-file must have one line', 'Put only the password in that file.');
}
