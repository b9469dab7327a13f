export type { DeclareBody } from '../secrets/declaration.ts';
