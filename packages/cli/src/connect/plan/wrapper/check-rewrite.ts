/** Refuses a rewritten command that would leak a secret, or fail at the next rotation. */

import type { HeldSecret } from '@rollcall/agent/internal/managed-files';
import { RollcallError } from '@rollcall/core/errors';
import type { Command } from '@rollcall/core/internal/units';
import { isSecret } from '../../../proposal/find-secrets.ts';
import { secretsIn } from '../../find/held-secrets.ts';
import { argumentsOf, type Unit } from '../../find/read-unit.ts';
import { usersOf } from './secret-values.ts';
import { hasPlaceholder } from './wrap-command.ts';

const OWN_VARIABLE = `Put the value in its own variable in an EnvironmentFile, and write \${VARIABLE} in ExecStart.`;

export function checkRewrite(
  unit: Pick<Unit, 'id' | 'variables' | 'commands'>,
  command: Command,
  held: readonly Pick<HeldSecret, 'secret' | 'versions'>[],
): void {
  const args = argumentsOf(unit, command);
  const [secret] = secretsIn(Buffer.from([...command.words, ...args].join(' ')), held);
  if (secret !== undefined)
    refuse(
      `an argument contains ${secret} in a form that does not match any variable`,
      `${OWN_VARIABLE} If you use --secret, add ${secret}.`,
    );
  const written = unit.commands.flatMap(({ words }) => words).join(' ');
  const isCopied = (value: string): boolean => !written.includes(value) && !hasPlaceholder(value);
  if (settingsIn(command.words).some(([name, value]) => isCopied(value) && isSecret(name, value)))
    refuse(
      'a variable in ExecStart seems to contain another secret, which every user could read in the drop-in',
      OWN_VARIABLE,
    );
  if (!args.some(hasPlaceholder)) return;
  if (settingsIn(args).some(([name, value]) => /^U$|USER/.test(name) && usersOf(held).includes(value)))
    refuse(
      'an argument contains the user name of a database login, which changes during a rotation',
      `${OWN_VARIABLE} Use a name such as DB_USER.`,
    );
  const shell = args.findIndex((text) => /(?:^|\/)(?:ba|da|k|z)?sh$/.test(text));
  if (
    shell >= 0 &&
    args.some((text, at) => at > shell && /^-[a-z]*c$/.test(text) && hasPlaceholder(args[at + 1] ?? ''))
  )
    refuse(
      'a shell would interpret the secret as code',
      'Let the shell read it from a variable: write "$VARIABLE" in the script, without braces.',
    );
}

/** Reads `--smtp-pass a` and `--smtp-pass=a` as the variable SMTP_PASS. */
function settingsIn(words: readonly string[]): (readonly [name: string, value: string])[] {
  return words
    .flatMap((word) => word.split(/\s+/))
    .map((word, at, all) => {
      const [, name = all[at - 1] ?? '', value = word] = /^(?:([\w.-]+)=)+(.*)/.exec(word) ?? [];
      return [name.replace(/^-+/, '').replaceAll(/\W/g, '_').toUpperCase(), value.startsWith('--') ? '' : value];
    });
}

function refuse(reason: string, hint: string): never {
  throw new RollcallError('unit_unsupported', { reason, hint });
}
