/** The map of a secret. */
export type { MapAnswer, MapNodeRow } from '../secrets/map.ts';
