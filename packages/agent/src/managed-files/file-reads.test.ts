/** What the access time of a managed file shows. */
import { expect, it } from 'vitest';
import { type AccessFacts, evaluateReads } from './file-reads.ts';

const mount = (options: string, type = 'ext4') => `29 1 8:1 / / ${options} shared:1 - ${type} /dev/sda1 rw`;
const unread: AccessFacts = { atimeNs: 5n, mtimeNs: 5n, hidesOwnReads: true, mount: mount('rw,relatime') };

it.each<[string, string, Partial<AccessFacts>]>([
  ['an access time that equals the change', 'unread', {}],
  ['a later access time', 'read', { atimeNs: 6n }],
  ['nodiratime', 'unread', { mount: mount('rw,nodiratime') }],
  ['noatime', 'unknown', { mount: mount('rw,noatime') }],
  ['NFS', 'unknown', { mount: mount('rw,relatime', 'nfs4') }],
  ['an unknown mount', 'unknown', { mount: undefined }],
  ['a read that may be the agent’s own', 'unknown', { atimeNs: 6n, hidesOwnReads: false }],
])('a file with %s is %s', (_what, reads, facts) => {
  expect(evaluateReads({ ...unread, ...facts })).toBe(reads);
});
