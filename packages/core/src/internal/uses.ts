export * from '../uses/declaration.ts';
export * from '../uses/key-gate.ts';
export * from '../uses/key-list.ts';
