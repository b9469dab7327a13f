/** What `rollcall service connect` needs to know before it hands a file to the agent. */
export * from '../adapters/managed-files/inspect-file.ts';
export type { Choices, EvaluatedCopy, Proposal } from '../managed-files/approve-places.ts';
