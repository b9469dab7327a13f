/** What the agent and `service connect` need to give orders to a front. It loads nothing of the front itself. */
export { sendOrder } from '../adapters/divert/control.ts';
export { type FrontPlan, type FrontState, invocationPathOf, type Order, pinsOf } from '../divert/messages.ts';
