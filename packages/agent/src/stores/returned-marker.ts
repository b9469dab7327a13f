/**
 * Terraform writes its placeholder again once the store has dropped that version. As a whole value, the placeholder also
 * replaces the keys of others, so the agent takes those from the version before.
 */
import { hash } from 'node:crypto';
import { utf8 } from '@rollcall/core/bytes';
import { changedValue } from '@rollcall/platforms/internal/stores';
import { type Entries, isHandOver, type StoredSecret, WHOLE_VALUE } from '@rollcall/platforms/secret-store';
import type { StoreRecord } from './store-record.ts';

const REMEMBERED_MARKERS = 20;

type Markers = Pick<StoreRecord, 'markers' | 'beforeMarker'>;

/** The changes to the record after a read. A new marker is an operator's decision to start over. */
export function recordMarker({ markers = [] }: Markers, found: StoredSecret | undefined): Markers {
  const marker = markerIn(found);
  if (marker === undefined) return markers.length === 0 ? {} : { beforeMarker: found?.version || undefined };
  if (markers.includes(marker)) return {};
  // The first one stays, because it is most likely the placeholder.
  return {
    markers: [...markers, marker].toSpliced(1, markers.length + 1 - REMEMBERED_MARKERS),
    beforeMarker: undefined,
  };
}

/** The version that a returned marker has replaced. Call `recordMarker` first. */
export function displacedVersion({ beforeMarker }: Markers, found: StoredSecret | undefined): string | undefined {
  return markerIn(found) === undefined ? undefined : beforeMarker;
}

/** A whole value with the agent's entries and the other keys of `displaced`. `undefined` if that has no keys. */
export function withDisplacedKeys(own: Entries, displaced: StoredSecret | undefined): Entries | undefined {
  const hasKeys = [...(displaced?.entries.keys() ?? [])].some((key) => key !== WHOLE_VALUE);
  return hasKeys ? new Map([[WHOLE_VALUE, utf8(changedValue(own, displaced))]]) : undefined;
}

function markerIn(found: StoredSecret | undefined): string | undefined {
  const value = Buffer.from(found?.entries.get(WHOLE_VALUE) ?? [])
    .toString()
    .trim();
  return isHandOver(value) ? hash('sha256', value) : undefined;
}
