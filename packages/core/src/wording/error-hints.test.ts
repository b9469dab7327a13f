import { expect, it } from 'vitest';
import { hintOf, subjectOfFile } from './error-hints.ts';

const managed = { name: 'file-env-adbdc948', secret: 'fleet', path: '/etc/env', inPlace: true };

it.each([
  [{ name: 'api', secret: 'fleet', path: '/tokens/api' }, 'api'],
  [{ ...managed, units: ['api.service'] }, 'api.service'],
  [{ ...managed, units: ['api.service', 'worker.service'] }, 'NAME'],
])('names the program of %j as %s', (file, name) => {
  expect(hintOf('run_not_running', subjectOfFile(file))).toContain(`\`rollcall service remove ${name}\``);
});
