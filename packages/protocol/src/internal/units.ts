export { type UnitConfig, unitList, unitReads } from '../config/unit-config.ts';
