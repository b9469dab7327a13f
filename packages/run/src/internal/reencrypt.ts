/** The agent follows the same orders for its connected units. */
export * from '../reencrypt/reencrypt.ts';
