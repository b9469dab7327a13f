/** The map of a secret. */
export { addUnknownServices, buildMap } from '../map/build-map.ts';
export { type CallerFacts, callerItems, isSwitchOpen } from '../map/caller-items.ts';
export { Census } from '../map/census.ts';
export {
  agentItem,
  declaredCallerItem,
  holderItem,
  hubItem,
  issuerItem,
  listenerItem,
  type MappedHost,
  scanItems,
  serviceItem,
} from '../map/host-items.ts';
export { type MapItem, mapColumns, mapKinds, mapStates } from '../map/model.ts';
