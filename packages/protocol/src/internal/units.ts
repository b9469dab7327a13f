export { type UnitConfig, unitList } from '../config/unit-config.ts';
