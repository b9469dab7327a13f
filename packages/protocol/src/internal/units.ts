export { type UnitConfig, unitList, unitReads } from '../config/unit-config.ts';
export type { AskedTurn, TurnAnswer, TurnRequest } from '../heartbeat/asked-turns.ts';
