import type { FleetRow } from '@rollcall/protocol';
import { links } from '../app/address.ts';
import { attentions } from '../host/attention.ts';
import { HostStatus } from '../host/host-status.tsx';
import { Age } from '../ui/age.tsx';
import { Badge } from '../ui/badge.tsx';
import { ROW_PIXELS, renderedRows } from './row-window.ts';

interface Props {
  /** The fetched rows, which begin at `offset`. */
  readonly hosts: readonly FleetRow[];
  readonly offset: number;
  readonly total: number;
  readonly topRow: number;
}

const COLUMNS = ['Host', 'Status', 'Attention', 'Auth method', 'Last seen', 'Certificate expires', 'Agent'];

/** Renders the visible rows between two spacers, which have the height of all other rows. */
export function HostTable({ hosts, offset, total, topRow }: Props) {
  const { start, end } = renderedRows(topRow, total);
  const indexes = Array.from({ length: end - start }, (_, at) => start + at);
  return (
    <table class="hosts" aria-label="Hosts" aria-rowcount={total + 1}>
      <thead>
        <tr aria-rowindex={1}>
          {COLUMNS.map((title) => (
            <th key={title}>{title}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        <Margin rows={start} />
        {indexes.map((index) => {
          const host = hosts[index - offset];
          return (
            <tr key={host?.id ?? index} aria-rowindex={index + 2}>
              {host === undefined ? <LoadingCell /> : <HostCells host={host} />}
            </tr>
          );
        })}
        <Margin rows={total - end} />
      </tbody>
    </table>
  );
}

function Margin({ rows }: { readonly rows: number }) {
  // biome-ignore lint/a11y/noAriaHiddenOnFocusable: an empty row cannot have the focus.
  return <tr aria-hidden="true" style={{ height: `${rows * ROW_PIXELS}px` }} />;
}

function LoadingCell() {
  return (
    <td>
      <span class="skeleton" />
    </td>
  );
}

function HostCells({ host }: { readonly host: FleetRow }) {
  // The status column already says that a host is offline.
  const [first, ...others] = host.attention.filter((reason) => reason !== 'stale');
  const none = <span class="muted">–</span>;
  return (
    <>
      <td>
        <a href={links.host(host.id)} title={host.id}>
          {host.id}
        </a>
      </td>
      <td>
        <HostStatus host={host} isPlain />
      </td>
      <td>
        {first === undefined ? (
          none
        ) : (
          <Badge tone={attentions[first].tone}>
            {attentions[first].label}
            {others.length > 0 && ` +${others.length}`}
          </Badge>
        )}
      </td>
      <td>{host.authMethod ?? none}</td>
      <td>
        <Age time={host.lastSeenAt} />
      </td>
      <td>{host.certificateExpiresAt === null ? none : <Age time={host.certificateExpiresAt} />}</td>
      <td>{host.agentVersion ?? none}</td>
    </>
  );
}
