import { expect, it } from 'vitest';
import { findHashes, renewHash } from './hashes.ts';

const OLD = 'a-secret-of-more-than-16-bytes-and-32';
const NEW = 'another-secret-0123456789';
/** From `openssl passwd -apr1`. */
const OF_OLD = '$apr1$Zx9/qL.1$sdxZ4mgIY/5PvaTMYBLr30';
const OF_NEW = '$apr1$Zx9/qL.1$TdH20ooqeor3qgOtg4Ism.';
const bcrypt = (): string => '';

it.each(['$', '$$', '\\$'])('renews a hash of htpasswd that spells its dollars as %s', (dollar) => {
  const spell = (text: string): string => text.replaceAll('$', () => dollar);
  const text = `ada:$apr1$ab$82FmyohobOznjmFfMRr8b0\nreport:${spell(OF_OLD)}\n`;
  const own = spell(OF_OLD).slice(dollar.length - 1);
  const found = findHashes(text, [{ secret: OLD, user: '' }], [], { bcrypt, names: [], isOpen: true });
  expect(found.map(({ from, to, kind }) => [text.slice(from, to), kind])).toEqual([[own, 'apr1']]);
  expect(text.replace(own, () => renewHash(own, NEW, bcrypt))).toContain(`report:${spell(OF_NEW)}\n`);
});

it('tests such a hash only at an approved place', () => {
  const find = (names: string[]) =>
    findHashes(`report:${OF_OLD}\n`, [{ secret: OLD, user: '' }], [], { bcrypt, names, isOpen: false }).length;
  expect([find([]), find(['report (hash)'])]).toEqual([0, 1]);
});
