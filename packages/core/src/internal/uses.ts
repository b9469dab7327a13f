export * from '../uses/declaration.ts';
export * from '../uses/key-list.ts';
