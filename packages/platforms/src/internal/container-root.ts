export { reachInside } from '../adapters/container-root.ts';
