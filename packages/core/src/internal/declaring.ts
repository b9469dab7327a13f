export * from '../secret-kinds/change-declaration.ts';
export * from '../secret-kinds/next-value.ts';
export * from '../uses/declaration.ts';
export { generateLike } from '../uses/infer-format.ts';
export { parseKeyList } from '../uses/key-list.ts';
export * from '../uses/likely-key.ts';
export * from '../wording/declaration.ts';
export * from '../wording/expiry.ts';
export * from '../wording/format-change.ts';
