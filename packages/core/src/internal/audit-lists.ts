/** How many audit records a list has. This runs in browsers too. */
export * from '../audit-list-limits.ts';
