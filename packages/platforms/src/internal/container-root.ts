export { reachInside, readInside } from '../adapters/container-root.ts';
