/** What the drawing and the table both say about a node. */
import type { MapAnswer, MapNodeRow } from '@rollcall/protocol/internal/map';
import { links } from '../app/address.ts';
import { formatNumber } from '../ui/format.ts';
import { Icon, type Tone } from '../ui/icon.tsx';
import { Untrusted } from '../ui/prose.tsx';

export interface NodeProps {
  readonly map: MapAnswer;
  readonly node: MapNodeRow;
}

export const kindLabels: Readonly<Record<MapNodeRow['kind'], string>> = {
  caller: 'Caller',
  service: 'Service',
  issuer: 'Issuer',
  store: 'Store',
  file: 'Token file',
  host: 'Host',
  copy: 'Copy',
  more: 'Others',
};

const tones: Partial<Record<MapNodeRow['state'], Tone>> = { bad: 'bad', warn: 'warn', late: 'busy' };

/** A version keeps its color, unless the oldest accepted version has the same. */
export function colorOf({ versions }: MapAnswer, version: number | undefined): string {
  const at = versions.indexOf(version ?? 0);
  if (version === undefined || at < 0) return 'hue-none';
  const isTaken = at > 0 && (version - (versions[0] ?? 0)) % 3 === 0;
  return `hue-${(version + Number(isTaken)) % 3}`;
}

export function Version({ map, version }: { readonly map: MapAnswer; readonly version: number }) {
  return <span class={`map-version ${colorOf(map, version)}`}>v{version}</span>;
}

export function Shares({ map, node: { shares } }: NodeProps) {
  return (
    <>
      {shares.map(({ versions, count }) => (
        <span key={versions.join()} class="map-share">
          {versions.map((version) => (
            <Version key={version} map={map} version={version} />
          ))}
          {versions.length === 0 && (
            <span class="map-version hue-none" role="img" aria-label="Unknown version">
              ?
            </span>
          )}
          {shares.length > 1 && `×${formatNumber(count)}`}{' '}
        </span>
      ))}
    </>
  );
}

export function Place({ node: { host, place } }: Pick<NodeProps, 'node'>) {
  const text = <Untrusted text={place} />;
  return host === undefined ? text : <a href={links.host(host)}>{text}</a>;
}

export function Note({ node: { state, note } }: Pick<NodeProps, 'node'>) {
  const tone = tones[state];
  if (note === undefined) return null;
  return (
    <span class={`map-note ${tone ?? 'neutral'}`}>
      {tone && <Icon name={tone} />}
      <Untrusted text={note} />
    </span>
  );
}

export function nameCalls({ map, node }: NodeProps): string {
  return map.nodes
    .filter(({ id }) => node.calls.includes(id))
    .map(({ name, place }) => (place === '' ? name : `${name} (${place})`))
    .join(', ');
}
