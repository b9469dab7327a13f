export * from '../adapters/exchange.ts';
