import { expect, it } from 'vitest';
import { kindOfFile } from './file-kind.ts';

it.each([
  ['/srv/app/data', 'SQLite format 3\0', 'database'],
  ['/srv/redis/dump.rdb', 'REDIS0011\xfa\0', 'database'],
  ['/etc/postfix/sasl_passwd.db', `${'\0'.repeat(12)}\x61\x15\x06\0`, 'map'],
  ['/srv/app/error.log.1', 'text', 'log'],
  ['/srv/app/bootstrap/cache/config.php', '<?php', 'cache'],
  ['/opt/app/run', '\x7fELF\x02\x01', 'binary'],
  ['/etc/app/users.db', 'Gr\xfc\xdfe\t\r\n\x1a', undefined],
  ['/etc/cache/app.env', '\xff\xfeA\0=\0', undefined],
])('tells the kind of %s', (path, content, kind) => {
  expect(kindOfFile(path, Buffer.from(content, 'latin1'))).toBe(kind);
});
