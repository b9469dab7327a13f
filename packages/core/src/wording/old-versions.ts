/** Describes versions that should no longer be in use, for the command line, the dashboard and the hub. */
import { citeCommand, formatCommand } from '../remedies/fix.ts';

interface Reverted {
  readonly host: string;
  readonly secret: string;
  readonly version: number;
  readonly had: number;
  readonly verified: boolean;
  readonly address: string;
  readonly tokenFile?: string;
  readonly owners: readonly { readonly kind: string; readonly place: string }[];
}

/** The result contains text from hosts and operators, which may include backticks and control characters. */
export function describeReverted(reverted: Reverted): { readonly fact: string; readonly fix: string } {
  const { host, secret, version, had, verified, address, tokenFile, owners } = reverted;
  const where = tokenFile === undefined ? '' : ` in the token file ${tokenFile}`;
  const doubt = verified ? '' : ` Unverified: a caller at ${address} claimed to be this host.`;
  const places = owners.map(({ kind, place }) => `${kind}: ${place}`).join(', or from ');
  return {
    fact: `${host} reverted to ${secret} version ${version}${where} (it had version ${had}).${doubt}`,
    fix:
      owners.length === 0
        ? `No source of this host’s value, such as an image or playbook, is recorded. Find where the old value comes from, and record it with ${citeCommand('secret owner', secret, 'PLACE', '--kind', 'KIND')}.`
        : `The value comes from ${places}. Update it there.`,
  };
}

/** `hosts`: the names, already joined. */
export function describeUnconfirmed(secret: string, version: number, hosts: string): string {
  return `These hosts have not confirmed that they reject ${secret} version ${version}, and may still accept it: ${hosts}.`;
}

interface Ending {
  readonly secret: string;
  readonly version: number;
  readonly until: string | null;
  readonly next: 'adopt' | 'rotate' | 'rotate_after_leak';
}

/** The facts, and the command that resolves them. */
export function describeEnding({ secret, version, until, next }: Ending): string {
  const state =
    until === null
      ? 'The hub rejects that version, but hosts may still accept it'
      : `The hub rejects that version from ${until}`;
  const rotate = formatCommand('rotation start', secret);
  const fix = {
    adopt: `Run ${citeCommand('secret adopt', secret)}. If no host has a later version, rotate ${secret} with --overwrite.`,
    rotate: `Run \`${rotate}\`.`,
    rotate_after_leak: `That version has leaked. Run \`${rotate} --reason leak --deadline DURATION\`.`,
  }[next];
  return `The database has lost the rotation that replaced ${secret} version ${version}. ${state}. ${fix}`;
}
