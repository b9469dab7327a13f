/** Describes hosts that may still accept a disabled token, for the command line, the dashboard and the hub's status. */

/** `hosts`: the names, already joined. */
export function describeUnconfirmed(secret: string, version: number, hosts: string): string {
  return `These hosts have not confirmed that they reject ${secret} version ${version}, and may still accept it: ${hosts}.`;
}
