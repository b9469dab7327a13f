export * from '../uses/end-of-key.ts';
export * from '../uses/key-items.ts';
export * from '../uses/wrapped-key.ts';
