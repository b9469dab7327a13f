export * from '../field-formats.ts';
