export * from '../compromise/describe-revocations.ts';
