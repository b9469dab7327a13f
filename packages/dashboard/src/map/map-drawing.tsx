/**
 * Draws the map of a secret. From left to right, it shows the callers that send the secret, the services that check it,
 * the secret with its valid versions, and the locations where it is stored.
 *
 * The nodes are HTML lists, which screen readers can read and a narrow window can stack. Only the edges are SVG.
 */
import { printable } from '@rollcall/core/wording';
import type { MapAnswer, MapNodeRow } from '@rollcall/protocol/internal/map';
import { useRef } from 'preact/hooks';
import { Age } from '../ui/age.tsx';
import { Icon } from '../ui/icon.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { type Layout, layOut, NODE_HEIGHT } from './layout.ts';
import { colorOf, kindLabels, type NodeProps, Note, nameCalls, Place, Shares, Version } from './parts.tsx';

interface Props {
  readonly map: MapAnswer;
  readonly layout: Layout;
}

const titles: Readonly<Record<MapNodeRow['column'], string>> = {
  callers: 'Sent by',
  services: 'Checked by',
  places: 'Stored in',
};

/** Renders the map. Each layout starts from the previous one. The last column is omitted if it would be empty. */
export function MapDrawing({ map }: Pick<Props, 'map'>) {
  const last = useRef<Layout | undefined>(undefined);
  const layout = layOut(map.nodes, last.current);
  last.current = layout;
  const props = { map, layout };
  return (
    <div class="map" style={{ '--map-height': `${layout.height}px`, '--node-height': `${NODE_HEIGHT}px` }}>
      <Column {...props} column="callers" />
      <Edges {...props} column="callers" />
      <Column {...props} column="services" />
      <Edges {...props} column="services" />
      <Secret map={map} />
      {map.nodes.some(({ column }) => column === 'places') && (
        <>
          <Edges {...props} column="places" />
          <Column {...props} column="places" />
        </>
      )}
    </div>
  );
}

function Column({ map, layout, column }: Props & Pick<MapNodeRow, 'column'>) {
  const centerOf = ({ id }: MapNodeRow): number => layout.centers.get(id) ?? 0;
  const nodes = map.nodes.filter((node) => node.column === column).sort((a, b) => centerOf(a) - centerOf(b));
  return (
    <div class="map-column">
      <h3>{titles[column]}</h3>
      <ul aria-label={titles[column]}>
        {nodes.map((node) => (
          <Node key={node.id} map={map} node={node} center={centerOf(node)} />
        ))}
        {nodes.length === 0 && <li class="map-empty muted">No caller seen yet</li>}
      </ul>
    </div>
  );
}

function Node({ map, node, center }: NodeProps & { readonly center: number }) {
  const { id, kind, name, place, note, state, count, shares, calls, seenAt } = node;
  const isCalled = map.nodes.some((other) => other.calls.includes(id));
  return (
    <li
      class={`map-node ${state} ${count > 1 ? 'many' : ''} ${isCalled ? 'called' : ''}`}
      style={{ '--center': `${center}px` }}
      title={[name, place, note ?? '']
        .filter(Boolean)
        .map((text) => printable(text))
        .join('\n')}
    >
      <span class="map-stripe">
        {shares.flatMap(({ versions, count }) =>
          (versions.length === 0 ? [undefined] : versions).map((version) => (
            <span
              key={`${versions} ${version}`}
              class={colorOf(map, version)}
              style={{ flexGrow: count / (versions.length || 1) }}
            />
          )),
        )}
      </span>
      <strong class={kind === 'copy' || kind === 'store' ? 'map-path' : ''}>
        <Untrusted text={name} />
      </strong>
      <div class="map-line muted">
        <span class="map-place">
          <Place node={node} />
        </span>
        <span>
          {kind !== 'caller' && kindLabels[kind] + (seenAt ? ', scanned ' : '')}
          {seenAt && <Age time={seenAt} />}
        </span>
      </div>
      <div class="map-line">
        <Shares map={map} node={node} />
        <Note node={node} />
      </div>
      {calls.length > 0 && (
        <div class="map-calls muted">
          Calls <Untrusted text={nameCalls({ map, node })} />
        </div>
      )}
    </li>
  );
}

function Secret({ map }: Pick<Props, 'map'>) {
  const { secret, versions } = map;
  const roleAt = (at: number): string => (at === versions.length - 1 ? 'new' : 'old');
  return (
    <div class="map-secret">
      <Icon name="lock" />
      <strong>{secret}</strong>
      {versions.map((version, at) => (
        <span key={version} class="map-share">
          <Version map={map} version={version} /> {versions.length === 1 ? 'current' : roleAt(at)}
        </span>
      ))}
      {versions.length === 0 && <span class="muted">No valid version</span>}
    </div>
  );
}

/** Draws the edges of one column: from callers to the services that they call, and for other nodes to the secret. */
function Edges({ map, layout: { centers, secretCenter, height }, column }: Props & Pick<MapNodeRow, 'column'>) {
  const paths = map.nodes
    .filter((node) => node.column === column)
    .flatMap(({ id, calls, shares, state }) => {
      const nodeCenter = centers.get(id) ?? 0;
      const versions = new Set(shares.flatMap((share) => share.versions));
      const color = colorOf(map, versions.size === 1 && state !== 'unseen' ? [...versions][0] : undefined);
      return (column === 'callers' ? calls : ['']).map((target) => {
        const other = centers.get(target) ?? secretCenter;
        const [from, to] = column === 'places' ? [other, nodeCenter] : [nodeCenter, other];
        return <path key={id + target} class={`${color} ${state}`} d={`M0 ${from}C50 ${from} 40 ${to} 90 ${to}H100`} />;
      });
    });
  return (
    <svg class={`map-edges of-${column}`} viewBox={`0 0 100 ${height}`} preserveAspectRatio="none" aria-hidden="true">
      {paths}
    </svg>
  );
}
