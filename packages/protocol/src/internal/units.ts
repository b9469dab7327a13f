export { DEFAULT_DRAIN_COMMAND_TIMEOUT_MS, type UnitConfig, unitList, unitReads } from '../config/unit-config.ts';
export type { AskedTurn, TurnAnswer, TurnRequest } from '../heartbeat/asked-turns.ts';
