/** `probe_url` and `probe_command` of a token file with an identity. They find the certificate that its program serves. */
import { type ServiceConfig, serviceTable } from './service-config.ts';

export type CertificateProbe = { readonly url: string } | { readonly command: readonly string[] };

interface Item extends Partial<ServiceConfig> {
  readonly identity?: string;
  readonly audience?: string;
}

type Row = keyof typeof serviceTable;

export function problemsOfCertificateProbe(item: Item): readonly { readonly name: Row; readonly problem: string }[] {
  const problemOf = (name: Row): string | undefined => {
    if (name !== 'probeUrl' && name !== 'probeCommand') return 'cannot be combined with identity';
    if (item.identity === '/caller' || item.audience !== undefined)
      return 'checks a server certificate, so it cannot be combined with audience or with identity: caller';
    if (item.probeUrl === undefined) return undefined;
    if (name === 'probeCommand') return 'cannot be combined with probe_url';
    return new URL(item.probeUrl).protocol === 'https:'
      ? undefined
      : 'must use https, so that the agent can see the certificate';
  };
  return (Object.keys(serviceTable) as Row[]).flatMap((name) => {
    const problem = item[name] === undefined ? undefined : problemOf(name);
    return problem === undefined ? [] : { name, problem };
  });
}

export function certificateProbeOf({ probeUrl, probeCommand }: Item): { certificateProbe?: CertificateProbe } {
  if (probeUrl !== undefined) return { certificateProbe: { url: probeUrl } };
  return probeCommand === undefined ? {} : { certificateProbe: { command: probeCommand } };
}
