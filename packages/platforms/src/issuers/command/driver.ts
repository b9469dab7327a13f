/**
 * The command issuer: it creates and disables credentials by running a program that the operator provides. For each
 * action (`create`, `enable`, `disable`, `destroy`, `test`, `usage`, and optionally `check` and `list`), the agent runs
 * the program once, writes one JSON object to its standard input, and reads one from its standard output.
 * docs/reference/issuers.md defines the protocol.
 */

import { hash } from 'node:crypto';
import { commandInputOf, parseSuccessor } from '@rollcall/core/internal/credentials';
import * as decode from '@rollcall/core/internal/decode';
import { decodeText } from '@rollcall/core/text';
import { readCommand, withoutOwnSettings } from '../../command.ts';
import type { Ending, Issuer, ListedCredential } from '../../issuer.ts';
import type { IssuerContext } from '../../issuer-provider.ts';
import { createCommandUsage } from './command-usage.ts';
import type { Answer } from './usage-answer.ts';

/** Runs the program once with this standard input, and returns its exit status and standard output. */
export type RunCommand = (input: string) => Promise<{ readonly status: number; readonly output: Uint8Array }>;

const OUTPUT_BYTES = 262_144;

/** Returns an issuer that runs `command` for each action, with the context's timeout and at most 256 KiB of output. */
export function openCommandIssuer(
  command: readonly string[],
  { secret, run, environment, timeoutMs, signal }: IssuerContext,
  requiresCoverage = false,
): Issuer {
  const options = { environment: withoutOwnSettings(environment), timeoutMs, signal, maxBytes: OUTPUT_BYTES };
  const runOnce: RunCommand = async (input) => {
    const outcome = await readCommand(run, command, { ...options, input });
    if (outcome.kind !== 'exited') throw new Error(`the command ${outcome.failure}`);
    return outcome;
  };
  return createCommandIssuer(secret, runOnce, requiresCoverage);
}

/**
 * Returns an issuer that performs each action through `run`. An action throws if the response contains an `error`
 * string, if the exit status is not 0, or if the output is not a JSON object of the expected form. `requiresCoverage`
 * is passed to `createCommandUsage`.
 */
export function createCommandIssuer(secret: string, run: RunCommand, requiresCoverage = false): Issuer {
  const call = async (action: string, value: string, more: object = {}): Promise<Answer> => {
    const { status, output } = await run(
      `${JSON.stringify({ action, secret, credential: commandInputOf(value), ...more })}\n`,
    );
    const answer = decode.foreignObject(decodeText(output) ?? '');
    if (typeof answer?.['error'] === 'string') throw new Error(answer['error']);
    if (status !== 0) throw new Error(`the command exited with status ${status}`);
    // The output may contain a credential, so no error quotes it.
    if (answer === undefined) throw new Error('the command did not print one JSON object');
    return answer;
  };
  const end =
    (action: string) =>
    async (value: string, { isUrgent }: Ending) =>
      void (await call(action, value, { urgent: isUrgent }));

  const { usage, warn, recordTest } = createCommandUsage((value) => call('usage', value), requiresCoverage);

  /** The optional actions listed in `supports` in the latest response to `test`. No other optional action is sent. */
  let supported: readonly unknown[] | undefined;
  const test = async (value: string): Promise<boolean> => {
    const { accepted, supports, countedAs } = await call('test', value);
    if (typeof accepted !== 'boolean') throw new Error('the response must contain "accepted": true or false');
    supported = Array.isArray(supports) ? supports : [];
    if (accepted) recordTest(value, countedAs);
    return accepted;
  };

  return {
    kind: 'command',
    changes: {
      async create(current, { seed, sinceMs }) {
        const attempt = { id: hash('sha256', seed, 'hex').slice(0, 32), since: new Date(sinceMs).toISOString() };
        return parseSuccessor(current, (await call('create', current, attempt))['credential']);
      },
      enable: async (value) => void (await call('enable', value)),
      disable: end('disable'),
      destroy: end('destroy'),
    },

    test,

    hasCheck: () => supported?.includes('check') === true,
    async check(current) {
      await test(current);
      if (supported?.includes('check')) await call('check', current);
    },

    async list(known) {
      const [current = ''] = known;
      // Run `test` only if it has never run, because the other system may count a test as a use.
      if (supported === undefined) await test(current);
      if (!supported?.includes('list')) return undefined;
      const { credentials } = await call('list', current, { known: known.map(commandInputOf) });
      if (!Array.isArray(credentials)) throw new Error('the response must contain a list in "credentials"');
      return credentials.map(parseCredential);
    },

    usage,
    warn,
  };
}

function parseCredential(one: Answer | null): ListedCredential {
  const id = one?.['id'];
  const isKnown = one?.['known'];
  if (typeof id !== 'string' || typeof isKnown !== 'boolean')
    throw new Error('each credential needs a string in "id", and "known": true or false');
  return { id, isKnown };
}
