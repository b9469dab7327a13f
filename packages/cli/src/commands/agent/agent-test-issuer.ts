/** `rollcall agent test-issuer`. */

import { resolve } from 'node:path';
import type { CaseResult } from '@rollcall/agent/internal/providers';
import { RollcallError } from '@rollcall/core/errors';
import type { Answers } from '@rollcall/core/internal/credentials';
import { parseSecretName } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';
import { openCredential } from '../../credentials/credential-file.ts';
import { answerOptions } from '../../credentials/credential-questions.ts';
import { durationOption } from '../../input/time-option.ts';
import { indented, type View, wrap } from '../../output/page.ts';
import { usageError } from '../../usage-error.ts';
import { defineVerb, type Verb, yesOption } from '../../verb.ts';

const LONGEST_TIMEOUT_MS = 60_000;

export const testIssuer: Verb = defineVerb<Answers & { file: string; timeout?: string; yes?: boolean }>({
  usage: 'test-issuer <secret> <command...>',
  summary: 'Test your own issuer command against the real system',
  details:
    'Creates a test credential in addition to the current one, and then disables, enables and destroys the test credential. It does not need a hub or an agent.',
  examples: ['rollcall agent test-issuer storage --file key.json -- ./storage-keys'],
  options: [
    {
      flags: '--file <file>',
      description: 'file with the current credential, or - for standard input',
      required: true,
    },
    { flags: '--literal', description: 'treat a URL or NAME=value as one opaque value, as in `secret import`' },
    ...answerOptions,
    {
      flags: '--timeout <duration>',
      description: 'how long to wait for each action, and for it to take effect (default: 30s)',
    },
    yesOption,
  ],
  async run(context, [name, program = '', ...args], options) {
    const { io, view, global } = context;
    const secret = parseSecretName(name);
    const timeoutMs = durationOption('--timeout', options.timeout ?? '30s');
    if (timeoutMs > LONGEST_TIMEOUT_MS) throw usageError('--timeout is longer than an agent allows', 'Use at most 1m.');
    if (!program.includes('/'))
      throw usageError('the agent does not search PATH', 'Give the path of the program, such as ./storage-keys.');
    const own = [...(options.timeout ? ['--timeout', options.timeout] : []), ...(options.yes ? ['--yes'] : [])];
    const rest = [...own, '--', program, ...args].map(shellWord).join(' ');
    const commandOf = (flags: string): string => `rollcall agent test-issuer ${secret} ${flags} ${rest}`;
    const current = await (await openCredential(context, secret, options, commandOf)).read();
    const plan = `This creates a real credential for ${secret}, repeats that step, and disables, enables and destroys what it has created. It never asks the command to change the current credential. Do not run it during a rotation of ${secret}.`;
    io.stderr.write(`${wrap(plan, view.width).join('\n')}\n`);
    await context.confirm('Continue?', options);
    const agent = await import('@rollcall/agent/internal/providers');
    const onCase = (one: CaseResult) => global.json || io.stdout.write(`${formatCase(one, view).join('\n')}\n`);
    const config = { secret, command: [resolve(program), ...args], timeoutMs, requireCoverage: true };
    const json = await agent.testIssuer(config, { current, settleMs: timeoutMs, onCase });
    if (json.cases.every(({ result }) => result !== 'failed'))
      return { json, text: ['The issuer command passed the test.'] };
    const text = json.leftInFile
      ? [
          'The test credentials in this file may still exist. Remove them from the other',
          'system while the current credential still works, and then delete the file:',
          `  ${json.leftInFile}`,
        ]
      : [];
    return { json, text, failure: new RollcallError('issuer_test_failed') };
  },
});

function formatCase({ name, result, cause }: CaseResult, view: View): string[] {
  const { good, warn, bad } = view.style;
  if (result === 'passed') return [`${good('ok')}       ${name}`];
  if (cause === undefined) return [`${warn('skipped')}  ${name} (not supported)`];
  const label = result === 'failed' ? `${bad('FAILED')} ` : warn('limited');
  return [`${label}  ${name}`, ...indented(printable(cause.slice(0, limits.placeCharacters)), view, 9)];
}
