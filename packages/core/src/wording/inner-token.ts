/** What every report says about an inner token that equals a version of the shared token. */

/** `services`: their names, as a list for a sentence. */
export function describeInnerToken(secret: string, version: number, services: string, isRetired: boolean): string {
  const effect = isRetired
    ? 'That version is retired, but the daemon still accepts it on its own port.'
    : 'After a rotation, the daemon will still accept that version on its own port.';
  return `The inner token of ${services} equals version ${version} of ${secret}. ${effect}`;
}

/** The daemon takes one token at a time, so its port and its token must change in one reload of the proxy. */
export const innerTokenFix: string =
  'Do not change only the daemon’s token: the daemon would then reject every request. While no rotation is running, start a second daemon with a new random token on another port. Put that port into the proxy’s configuration, and repeat `rollcall service add` with the new `--inner-token-file`. Then reload the proxy, and stop the first daemon once it is idle.';
