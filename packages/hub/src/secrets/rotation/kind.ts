export type { ObservedRotation } from './rotator.ts';
