export * from '../decode.ts';
