/** Forecasts about unverified items. */
export { predictStop } from '../rotation/unverified.ts';
