/** Predicts whether `service connect --listen` finds the port of a unit. Where it can have no front, a wrapper must move that port. */

const FOR_CALLERS = /^[\w.-]*(?:advertise|public|external|peer|upstream)/i;
const OWN_HOST = /^(?:|\*|0|0\.0\.0\.0|::|\[::\]|localhost|127\.[\d.]+|\[?::1\]?)$/;

/** The port of `address` must stand once in the arguments, or else once in the variables, which are NAME=VALUE. */
export function isPortMovable(address: string, args: readonly string[], variables: readonly string[]): boolean {
  const [, ownHost, port] = /^(.*):(\d+)$/.exec(address) ?? [];
  const form = new RegExp(
    `(?<=^|[\\s=]|://|^-[a-z])(?:((?!-)[\\w.*-]*|\\[[\\da-f:]+\\]):)?${port}(?=/?(?:$|\\s))`,
    'gi',
  );
  const count = (texts: readonly string[]): number =>
    texts
      .filter(
        (text, at) => !FOR_CALLERS.test(text.includes('=') ? text : (/^-[^=]*$/.exec(texts[at - 1] ?? '')?.[0] ?? '')),
      )
      .flatMap((text) => [...text.matchAll(form)])
      .filter(([, host = '']) => host === ownHost || OWN_HOST.test(host)).length;
  return (count(args) || count(variables)) === 1;
}
