/** Puts the names of a file or a service into the hint for its problem. */
import type { ErrorCode } from '@rollcall/core/errors';
import { hintOf, subjectOfFile } from '@rollcall/core/internal/error-hints';
import type { AgentStatusAnswer } from '@rollcall/protocol';

/** Returns the status with names in each hint whose problem only one file or service has. */
export function withNamedHints(status: AgentStatusAnswer): AgentStatusAnswer {
  const { tokenFiles = [], services = [] } = status;
  const problems = status.problems.map(({ code, hint }) => {
    const affected = [...tokenFiles, ...services].filter(({ problem }) => problem === code);
    const [first] = affected;
    const isOnlyOne = first !== undefined && affected.every(({ name }) => name === first.name);
    return { code, hint: isOnlyOne ? hintOf(code as ErrorCode, subjectOfFile(first)) : hint };
  });
  return { ...status, problems };
}
