/** The two legs of a rotation in words. */
import { citeCommand } from '../remedies/fix.ts';

interface PassStatus {
  readonly rotation: { readonly secret: string; readonly from: number; readonly phase: string };
  readonly leg: {
    readonly number: number;
    readonly login: string;
    readonly other?: string;
    readonly followsLeak?: boolean;
    readonly enables?: number;
  };
}

export function describePass({ rotation, leg }: PassStatus): string {
  const { number, login, other, followsLeak, enables } = leg;
  if (enables !== undefined) return describeDetour(rotation, login, enables);
  const command = citeCommand('rotation status', other ?? rotation.secret);
  if (number === 2)
    return `2 of 2, back to ${login} with a new password${followsLeak ? `. The leaked version is already rejected: ${command}` : ''}`;
  return other === undefined
    ? `1 of 2, to a temporary login. The second pass, back to ${login}, follows automatically and replaces the password of version ${rotation.from}`
    : `1 of 2. For the second pass, back to ${login}, see ${command}`;
}

function describeDetour({ secret, phase }: PassStatus['rotation'], login: string, version: number): string {
  const leg = `1 of 2, to a temporary login, so that ${login} can be given the password of version ${version} again. The second pass follows when that version is disabled`;
  if (phase === 'observe')
    return `${leg}. To skip the rest of the quiet window, and cut off whatever still uses ${login}: ${citeCommand('rotation set-deadline', secret, '--until', '0s')}`;
  if (phase === 'reverting')
    return `${leg}. To wait less, shorten the quiet window until this rollback has finished: ${citeCommand('secret policy', secret, '--quiet-window', '10m')}`;
  return leg;
}
