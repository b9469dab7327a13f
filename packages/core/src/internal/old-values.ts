/** Whether the old value of a secret is revoked, and the reminder if it is not. */
export * from '../rotation/versions/old-values.ts';
export * from '../wording/old-values.ts';
