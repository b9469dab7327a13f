import { links } from '../app/address.ts';
import { Untrusted } from '../ui/prose.tsx';

export interface Source {
  readonly host: string | null;
  /** The host authenticated. Otherwise its name is only a claim. */
  readonly proven?: boolean;
  readonly address: string;
  readonly userAgent?: string;
  readonly verifier?: string;
}

const MAX_CALLERS_BEHIND = 8;

export function keyOfCaller({ host, address, userAgent, verifier }: Source): string {
  return JSON.stringify([host, address, userAgent, verifier]);
}

export function Caller({ caller: { host, proven = false, userAgent } }: { readonly caller: Source }) {
  if (host !== null && proven) return <a href={links.host(host)}>{host}</a>;
  return (
    <>
      <span class="mono">
        <Untrusted text={userAgent || 'unknown program'} />
      </span>
      {host !== null && <span class="muted"> claims to be {host}</span>}
    </>
  );
}

export function CallerList({ callers }: { readonly callers: readonly Source[] }) {
  return (
    <ul>
      {callers.slice(0, MAX_CALLERS_BEHIND).map((caller) => (
        <li key={keyOfCaller(caller)}>
          <Caller caller={caller} /> at <Untrusted text={caller.address} />
        </li>
      ))}
      {callers.length > MAX_CALLERS_BEHIND && <li>and {callers.length - MAX_CALLERS_BEHIND} more</li>}
    </ul>
  );
}
