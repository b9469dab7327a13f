/** Checks the declarations of a fleet file together with the fields that the hub already has. */

import { isRollcallError } from '@rollcall/core/errors';
import {
  assertDeclaration,
  type Declaration,
  mergeDeclaration,
  pickDeclaration,
} from '@rollcall/core/internal/declaring';
import { type DeclaredSecret, type FileProblem, type FleetFile, findNamed } from '@rollcall/core/internal/fleet-file';
import { chooseProfile } from '@rollcall/core/internal/secret-kinds';
import type { Caches } from '../../hub.ts';

/** Also sets the fields that no longer apply to `none`, so that the plan shows them. */
export function resolveDeclarations(hub: Caches, { secrets = {} }: FleetFile, present: FleetFile): FileProblem[] {
  return Object.entries(secrets).flatMap(([name, given]) => {
    const before = pickDeclaration(findNamed(present.secrets, name) ?? {});
    const secret =
      before.expires !== undefined && isOutdated(hub, name, given) ? { ...given, expires: before.expires } : given;
    const after = mergeDeclaration(before, secret);
    const dropped = Object.keys(before).filter((key) => !(key in after));
    secrets[name] = { ...secret, ...Object.fromEntries(dropped.map((key) => [key, 'none'])) };
    const [key, text] = findInvalid(after) ?? findConflict(secret, after) ?? [];
    return key === undefined || text === undefined ? [] : { path: ['secrets', name, key], text };
  });
}

/** A file from before a rotation has the date of an earlier version. */
function isOutdated({ secrets }: Caches, name: string, { expires = 'never' }: Declaration): boolean {
  return (
    expires !== 'never' && ['unknown', ...Object.values(secrets.declaration(name).expiries ?? {})].includes(expires)
  );
}

type Problem = readonly [key: string, text: string];

function findInvalid(declared: Declaration): Problem | undefined {
  try {
    assertDeclaration(declared);
    return undefined;
  } catch (error) {
    if (!isRollcallError(error)) throw error;
    const {
      field = 'format',
      reason = error.row.text.slice(0, -1).toLowerCase(),
      hint = error.row.hint,
    } = error.details;
    return [String(field), `${String(reason)}. ${String(hint).replaceAll(/`--(\w+)/g, '`$1:')}`];
  }
}

function findConflict(
  { issuer, format = 'none', policy }: DeclaredSecret,
  { use = 'sent', expires }: Declaration,
): Problem | undefined {
  if (issuer !== undefined && (use !== 'sent' || format !== 'none'))
    return ['issuer', 'can be set only for a secret that has `use: sent` (the default) and no format'];
  const isScheduled = (policy?.every ?? policy?.schedule) !== undefined;
  const kind = chooseProfile({
    use,
    issuedBy: issuer === undefined ? undefined : 'issuer',
    isFromVendor: expires !== undefined,
  });
  if (isScheduled && kind.unsupported.schedule !== undefined)
    return [
      'policy',
      'the hub cannot rotate a fixed value or a vendor’s key; remove the settings `every` and `schedule`',
    ];
  return undefined;
}
