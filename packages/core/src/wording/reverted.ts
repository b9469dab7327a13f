/** Describes a reverted host, for the command line, the dashboard and the hub's status. */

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
  const doubt = verified ? '' : ` Unverified: a caller at ${address} claimed this name.`;
  const places = owners.map(({ kind, place }) => `${kind}: ${place}`).join(', or from ');
  return {
    fact: `${host} reverted to ${secret} version ${version}${where} (it had ${had}).${doubt}`,
    fix:
      owners.length === 0
        ? `No owner is declared for this host. Find the source of the old value, and record it with \`rollcall secret owner ${secret} PLACE --kind KIND\`.`
        : `The value comes from ${places}. Update it there.`,
  };
}
