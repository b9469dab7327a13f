export * from '../adapters/tcp-sockets.ts';
