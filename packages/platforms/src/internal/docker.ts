export * from '../adapters/docker.ts';
