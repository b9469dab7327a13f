/** What the list of pools and the page of one pool both show. */
import { describePausedExpiry } from '@rollcall/core/internal/pool-wording';
import type { PoolRow } from '@rollcall/protocol';
import type { JSX } from 'preact';
import { links } from '../app/address.ts';
import { Badge } from '../ui/badge.tsx';
import { counted, formatNumber } from '../ui/format.ts';
import { Notice } from '../ui/notice.tsx';
import { Prose } from '../ui/prose.tsx';
import { SecretLink } from '../ui/secret-link.tsx';

interface Props {
  readonly pool: PoolRow;
}

export function PoolHosts({ pool: { name, members, silent, maxHosts } }: Props): JSX.Element {
  return (
    <div class="pairs">
      <a href={links.fleet({ pool: name })}>{counted(members, 'host')}</a>
      {silent > 0 && (
        <Badge tone="warn" isPlain>
          {formatNumber(silent)} silent
        </Badge>
      )}
      {members >= maxHosts && (
        <Badge tone="neutral" isPlain>
          Full
        </Badge>
      )}
    </div>
  );
}

export function PoolSecrets({
  pool: { secrets },
  most = secrets.length,
}: Props & { readonly most?: number }): JSX.Element {
  return (
    <div class="pairs">
      {secrets.length === 0 && 'none'}
      {secrets.slice(0, most).map((name) => (
        <SecretLink key={name} name={name} />
      ))}
      {secrets.length > most && <span class="muted">and {secrets.length - most} more</span>}
    </div>
  );
}

export function PausedExpiry({ pool: { name, expiryPaused } }: Props): JSX.Element | null {
  if (!expiryPaused) return null;
  const [fact, fix] = describePausedExpiry(name);
  return (
    <Notice tone="warn" title={fact}>
      <Prose text={fix} />
    </Notice>
  );
}
