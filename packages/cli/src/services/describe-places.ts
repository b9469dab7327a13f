/** Shows what will change in a managed file. It shows names and no lines, because those may have other secrets. */
import type { JudgedCopy } from '@rollcall/agent/internal/managed-files';
import { printable } from '@rollcall/core/wording';
import { shellWord } from '@rollcall/protocol';

export function describeCopy(secret: string, copy: JudgedCopy): string {
  return `  line ${copy.line}: ${printable(copy.name)} = ****  ${describeVerdict(secret, copy)}`;
}

function describeVerdict(secret: string, copy: JudgedCopy): string {
  const { verdict, doubt, isList, isUser, hasUserElsewhere, value, line, userLine, hash } = copy;
  if (verdict === 'skipped') return 'stays as it is';
  if (verdict === 'undecided') return `stays for now, because ${doubt}`;
  if (hash) return `gets ${{ bcrypt: 'a bcrypt', apr1: 'an apr1', sha256: 'a SHA-256' }[hash]} hash of ${secret}`;
  if (isUser) return `gets the user of ${secret}`;
  if (isList) return `gets the other version of ${secret}, and keeps its own keys`;
  if (userLine !== undefined) return `gets ${secret}, with its user${userLine === line ? '' : ` in line ${userLine}`}`;
  return `gets ${secret}${value.user === '' || hasUserElsewhere ? '' : ' (no user found, so a rotation that changes the user will stop)'}`;
}

/** `undefined` if each copy is decided. */
export function askForChoice(copies: readonly JudgedCopy[]): string | undefined {
  const names = new Set(
    copies.flatMap(({ verdict, isComment, name }) => (verdict === 'undecided' && !isComment ? name : [])),
  );
  const flags = [...names].map((name) => `--skip ${printable(shellWord(name))}`).join(' ');
  return names.size === 0
    ? undefined
    : `Repeat the command with ${flags}. Write --place instead for a copy that must change.`;
}
