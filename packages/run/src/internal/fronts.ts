/** What the agent and `service connect` need to give orders to a front. It loads nothing of the front itself. */
export { readPathFault, sendOrder } from '../adapters/divert/control.ts';
export { readLocalRanges } from '../adapters/divert/local-addresses.ts';
export { chargesLockedMemory } from '../divert/locked-memory.ts';
export { type FrontPlan, type FrontState, invocationPathOf, type Order, pinsOf } from '../divert/messages.ts';
