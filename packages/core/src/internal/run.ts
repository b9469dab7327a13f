export * from '../run/claims.ts';
export * from '../run/judge-listeners.ts';
export * from '../run/judge-processes.ts';
export * from '../run/program-answers.ts';
export * from '../run/program-claims.ts';
export * from '../run/programs.ts';
export * from '../run/unit-messages.ts';
