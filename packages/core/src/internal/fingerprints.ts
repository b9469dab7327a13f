/** Recognizes a leaked token after its value is destroyed. */
export * from '../search/fingerprints.ts';
