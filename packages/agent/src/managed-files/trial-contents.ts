/** Renders the contents with which `rollcall service connect` proves that a server reads its secondary. */
import { utf8 } from '@rollcall/core/bytes';
import type { Approval, Secondary } from '@rollcall/core/internal/managed-files';
import { holdingOf } from '@rollcall/core/internal/run';
import { SecretBytes } from '@rollcall/core/keys';
import type { Assignment } from '@rollcall/core/seal';
import { listEditions } from './edit-file.ts';
import { valuesOf } from './find-places.ts';
import { secondaryContentOf } from './secondary.ts';

/** Three contents of the file that has the secondary. That is the primary file, unless the secondary is a file of its own. */
export interface TrialContents {
  readonly withTrial: Buffer;
  /** The secondary is empty. A list then has one item. */
  readonly empty: Buffer;
  /** The secondary repeats the primary. A list then has one item. */
  readonly repeated: Buffer;
}

export interface PrimaryFile {
  readonly path: string;
  readonly content: Buffer;
  readonly approval: Approval;
  /** The version that it contains. */
  readonly version: number;
}

/** Renders the contents exactly as the agent will in a rotation. Throws `managed_file_unsupported` if it could not. */
export function renderTrial(
  primary: PrimaryFile,
  held: Assignment,
  secondary: Secondary,
  trial: string,
): TrialContents {
  const { path, content, approval, version } = primary;
  const known = [...held.accept, ...(held.refuse ?? [])];
  const trialVersion = Math.max(...known.map((one) => one.version)) + 1;
  const accept = [
    ...known.filter((one) => one.version === version),
    { version: trialVersion, value: new SecretBytes('token', utf8(trial)) },
  ];
  const render = (holding: number, isEmptyWhenIdle: boolean): Buffer => {
    const assignment = { ...held, accept, send: version, secondary: { ...secondary, isEmptyWhenIdle } };
    if (secondary.kind === 'file')
      return secondaryContentOf({ isEmptyWhenIdle }, holding, valuesOf(assignment), content);
    const { byHolding, error } = listEditions(path, content, assignment, { earlier: [], escapes: [] }, approval);
    const edition = byHolding.get(holding);
    if (edition === undefined) throw error as Error;
    return edition.content;
  };
  const withTrial = render(holdingOf(version, trialVersion), false);
  return { withTrial, empty: render(version, true), repeated: render(version, false) };
}
