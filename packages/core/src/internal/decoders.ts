/** Decodes a text in which a secret is sought. */
export { listBase64Values, listDecodings, listUnescaped } from '../search/decoders.ts';
