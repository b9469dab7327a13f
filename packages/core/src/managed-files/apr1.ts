/** Apache's variant of the MD5 password hash, which `htpasswd` writes by default. */
import { hash } from 'node:crypto';

const DIGITS = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
/** The bytes of the digest, in the order and the groups in which they are spelled. */
const GROUPS = [[0, 6, 12], [1, 7, 13], [2, 8, 14], [3, 9, 15], [4, 10, 5], [11]];
const ROUNDS = 1_000;

/** The 22 characters after the salt. */
export function apr1Checksum(secret: string, saltText: string): string {
  const md5 = (...parts: Buffer[]): Buffer => hash('md5', Buffer.concat(parts), 'buffer');
  const word = Buffer.from(secret);
  const salt = Buffer.from(saltText);
  const nothing = Buffer.alloc(0);
  const lengthBits = Array.from(word.length.toString(2), (bit) => (bit === '1' ? 0 : (word[0] ?? 0))).reverse();
  const filler = Buffer.alloc(word.length, md5(word, salt, word));
  let digest = md5(word, Buffer.from('$apr1$'), salt, filler, Buffer.from(lengthBits));
  for (let round = 0; round < ROUNDS; round += 1) {
    const [first, last] = round % 2 === 1 ? [word, digest] : [digest, word];
    digest = md5(first, round % 3 === 0 ? nothing : salt, round % 7 === 0 ? nothing : word, last);
  }
  const spell = (group: number[]): string => {
    const value = group.reduce((sum, at) => sum * 256 + digest.readUInt8(at), 0);
    return Array.from({ length: group.length + 1 }, (_, at) => DIGITS[(value >> (6 * at)) & 63]).join('');
  };
  return GROUPS.map(spell).join('');
}
