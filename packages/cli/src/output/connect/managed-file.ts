/** Shows what will change in a managed file. It shows names and no lines, because those may have other secrets. */
import type { EvaluatedCopy } from '@rollcall/agent/internal/managed-files';
import { isPgpassOnly } from '@rollcall/core/internal/managed-files';
import { printable } from '@rollcall/core/wording';
import type { ManagedFilePlan } from '../../connect/plan/managed-file.ts';

const RESTART_WRAPPERS =
  '  A wrapped program that loads its variables from this file must restart before the next rotation.';

export function describeManagedFile({ path, judged, question, remarks }: ManagedFilePlan): string[] {
  return [
    `Keep ${printable(path)} up to date:`,
    ...judged.map((copy) => describeCopy(copy.secret, copy)),
    ...(question ? [`  Rotations keep asking about this until you decide. ${question}`] : []),
    ...(remarks.maySkip ? ['  To leave a setting unchanged, repeat the command with --skip NAME.'] : []),
    ...(remarks.changesPlaces ? [RESTART_WRAPPERS] : []),
    ...(remarks.isBehindLink
      ? ['  The path contains a symbolic link. If its target changes, as in a new release, connect the file again.']
      : []),
    ...(remarks.restartsAgent ? ['  The agent restarts once, to get write access to that folder.'] : []),
  ];
}

function describeCopy(secret: string, copy: EvaluatedCopy): string {
  return `  line ${copy.line}: ${printable(copy.name)} = ****  ${describeVerdict(secret, copy)}`;
}

function describeVerdict(secret: string, copy: EvaluatedCopy): string {
  const { verdict, doubt, isList, isUser, hasUserElsewhere, value, line, userLine, hash } = copy;
  if (verdict === 'skipped') return 'stays as it is';
  if (verdict === 'undecided') return `stays unchanged for now, because ${doubt}`;
  if (hash) return `gets ${{ bcrypt: 'a bcrypt', apr1: 'an apr1', sha256: 'a SHA-256' }[hash]} hash of ${secret}`;
  if (isUser) return `gets the user name of ${secret}`;
  if (isList) return `gets the other version of ${secret}, and keeps its own keys`;
  if (isPgpassOnly(copy.layer.text, copy))
    return `gets ${secret} (programs do not take their user from .pgpass, so a rotation that changes the user will stop: use PGUSER and PGPASSWORD in one file)`;
  if (userLine !== undefined) return `gets ${secret}, with its user${userLine === line ? '' : ` in line ${userLine}`}`;
  return `gets ${secret}${value.user === '' || hasUserElsewhere ? '' : ' (no user found, so a rotation that changes the user will stop)'}`;
}
