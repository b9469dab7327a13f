import type { MapAnswer } from '@rollcall/protocol/internal/map';
import { Age } from '../ui/age.tsx';
import { Untrusted } from '../ui/prose.tsx';
import { Table } from '../ui/table.tsx';
import { kindLabels, Note, nameCalls, Place, Shares } from './parts.tsx';

export function MapTable({ map }: { readonly map: MapAnswer }) {
  return (
    <div class="map-table">
      <Table
        label="Callers, services and copies"
        rows={map.nodes}
        keyOf={({ id }) => id}
        columns={{
          Kind: ({ kind }) => kindLabels[kind],
          Name: ({ name }) => <Untrusted text={name} />,
          Where: (node) => node.place && <Place node={node} />,
          Version: (node) => <Shares map={map} node={node} />,
          Note: (node) => <Note node={node} />,
          Calls: (node) => node.calls.length > 0 && <Untrusted text={nameCalls({ map, node })} />,
          Seen: ({ seenAt }) => seenAt && <Age time={seenAt} />,
        }}
      />
    </div>
  );
}
