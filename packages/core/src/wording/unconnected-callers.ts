/** Describes the callers on hosts where nothing is connected, for the scan and the plan. */

export interface ShownCaller {
  readonly host: string | null;
  readonly address: string;
  readonly userAgent: string;
}

/** Returns a sentence about the callers on known hosts, and one about those at other addresses, if there are any. */
export function describeUnconnectedCallers(
  callers: readonly ShownCaller[],
  formatNames: (names: readonly string[]) => string,
): string[] {
  const list = (some: readonly ShownCaller[]): string =>
    formatNames(
      some.map(
        ({ host, address, userAgent }) => `${userAgent || 'a program'} ${host ? `on ${host}` : `at ${address}`}`,
      ),
    );
  const onHosts = callers.filter(({ host }) => host !== null);
  const elsewhere = callers.filter(({ host }) => host === null);
  return [
    onHosts.length === 0
      ? []
      : `A server has seen callers on hosts where nothing is connected: ${list(onHosts)}. These callers will not receive the next version. Find where they read the secret, and connect each program or file by name.`,
    elsewhere.length === 0
      ? []
      : `A server has seen callers at addresses that do not match a known host: ${list(elsewhere)}. Unless such an address belongs to a proxy, a container or a connected host, add that machine to the fleet and connect its program.`,
  ].flat();
}
