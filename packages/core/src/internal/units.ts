export * from '../units/container-places.ts';
export * from '../units/containers.ts';
export * from '../units/front-conditions.ts';
export * from '../units/syntax.ts';
export * from '../units/unit-kind.ts';
export * from '../units/user-properties.ts';
export * from '../units/user-unit.ts';
export * from '../units/wrapped-unit.ts';
