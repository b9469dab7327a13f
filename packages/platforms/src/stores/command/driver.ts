/** A store behind the operator's commands. The value travels on standard input and output, never in arguments. */
import { access, constants } from 'node:fs/promises';
import { utf8 } from '@rollcall/core/bytes';
import { limits } from '@rollcall/core/limits';
import type { ChecksAccess } from '../../access-check.ts';
import { describeFailure, type ReadOutcome, readCommand, withoutOwnSettings } from '../../command.ts';
import { codeOf } from '../../error-text.ts';
import { PlatformError, type PlatformFailure, type SecretStore } from '../../secret-store.ts';
import { changedValue, entriesOfValue } from '../../single-value.ts';
import type { StoreContext } from '../../store-provider.ts';

export interface Commands {
  readonly write: readonly string[];
  readonly read?: readonly string[];
}

const TIMEOUT_MS = 60_000;

const failures: Readonly<Record<ReadOutcome['kind'], PlatformFailure>> = {
  not_started: 'misconfigured',
  exited: 'refused',
  too_long: 'refused',
  killed: 'unreachable',
  timed_out: 'unreachable',
  aborted: 'unreachable',
};

export function openCommandStore(
  { write, read = [] }: Commands,
  { environment, writer }: StoreContext,
): SecretStore & ChecksAccess {
  if (writer === undefined) throw new PlatformError('misconfigured', 'only the agent can run the commands of a store');
  const options = {
    environment: { ...withoutOwnSettings(environment), ROLLCALL_TOKEN_FILE_NAME: writer.tokenFile },
    timeoutMs: TIMEOUT_MS,
  };
  return {
    async checkAccess() {
      const [program = ''] = write;
      // With an aborted signal, the runner only vets the program's path.
      const vetted = await writer.run(write, { ...options, signal: AbortSignal.abort() });
      const cause = vetted.kind === 'not_started' ? vetted.cause : await access(program, constants.X_OK).catch(codeOf);
      if (cause === 'EACCES') return [{ permission: `execute on ${program}`, result: 'denied' }];
      if (cause !== undefined) throw new PlatformError('misconfigured', `store_command cannot start: ${cause}`);
      return [
        { permission: 'write', result: 'unchecked', reason: 'running store_command as a test would change the store' },
      ];
    },
    async read(signal) {
      const maxBytes = limits.tokenFileMaxBytes;
      const { kind, output, failure } = await readCommand(writer.run, read, { ...options, signal, maxBytes });
      if (failure !== undefined) throw new PlatformError(failures[kind], `store_read_command ${failure}`);
      // Commands add or remove a final line break.
      const value = output.toString().trimEnd();
      return value === '' ? undefined : { version: '', entries: entriesOfValue(utf8(value)) };
    },
    async write(changes, over, signal) {
      const outcome = await writer.run(write, { ...options, signal, input: changedValue(changes, over) });
      const failure = describeFailure(outcome, TIMEOUT_MS);
      if (failure !== undefined) throw new PlatformError(failures[outcome.kind], `store_command ${failure}`);
      return '';
    },
  };
}
