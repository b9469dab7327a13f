/** The token files of a host that need an operator. */
import { type ErrorCode, errorTable } from '@rollcall/core/errors';
import { evaluateTokenFile } from '@rollcall/core/internal/dependents';
import { hintOf, subjectOfFile } from '@rollcall/core/internal/error-hints';
import { subjectOfCause } from '@rollcall/core/internal/remedies';
import type { TokenFileProblem } from '@rollcall/protocol';
import type { Using } from '../../hub.ts';
import type { TokenFileReport } from '../../secrets/evidence/host-reports.ts';
import type { HostEntry } from '../registry/registry.ts';

/** For codes of an agent that is newer than the hub. */
const unknownProblem = {
  text: 'The agent reports a problem with a token file.',
  hint: 'Run `rollcall agent status` on the host.',
};

export function hasTokenFileProblem({ reports }: Using<'evidence'>, { id, incarnation }: HostEntry): boolean {
  return reports.of(id, incarnation).tokenFiles.some(needsOperator);
}

/** Also lists a file that waits for a restart on another host. Waiting is normal, so this host gets no flag. */
export function listTokenFileProblems(hub: Using<'evidence'>, entry: HostEntry): TokenFileProblem[] {
  return hub.reports.of(entry.id, entry.incarnation).tokenFiles.flatMap((file) => {
    const obstacle = hub.restartTurns.findObstacle(entry, file);
    if (obstacle !== undefined) return describeWait(file, obstacle.host);
    if (!needsOperator(file)) return [];
    const { name, path, secret, problem: code } = file;
    const cause = file.cause ?? file.store?.cause;
    // The host chooses the secret in its report, and must not make the hub advise giving it that secret.
    const subject = {
      ...subjectOfCause({ code, place: cause }),
      ...subjectOfFile(file),
      host: entry.id,
      secret: undefined,
    };
    const { text, hint } = Object.hasOwn(errorTable, code)
      ? { text: errorTable[code as ErrorCode].text, hint: hintOf(code as ErrorCode, subject) }
      : unknownProblem;
    return {
      name,
      ...(path && { path }),
      secret,
      code,
      message: cause === undefined ? text : `${text} (${cause.replaceAll('`', "'")})`,
      hint,
    };
  });
}

function describeWait({ name, path, secret }: TokenFileReport, holder: string): TokenFileProblem {
  return {
    name,
    ...(path && { path }),
    secret,
    code: 'token_file_restart_waiting',
    message: `The program is waiting for a restart slot, which becomes free when the same service is up on ${holder}.`,
    hint: 'If this persists, run `rollcall agent status` on that host. To continue without that host, suspend it or exclude it from the rotation.',
  };
}

function needsOperator(file: TokenFileReport): file is TokenFileReport & { readonly problem: string } {
  return evaluateTokenFile(file.problem, undefined).health === 'failing';
}
