import { expect, it } from 'vitest';
import { markInnerCopies } from './inner-copies.ts';

const token = { name: 'api', secret: 'fleet', version: 1, files: ['/etc/node.env'] };
const copy = (place: string, more: object = {}) => ({ secret: 'fleet', version: 1, place, ...more });
const parents: Readonly<Record<number, number>> = { 11: 10, 12: 11, 13: 10 };
const daemon = copy('daemon', { pid: 11, ports: [8081] });

it.each([
  ['only its own file', [copy('/etc/node.env'), copy('/etc/crontab')], ['/etc/node.env']],
  ['no other token in that file', [copy('/etc/node.env', { version: 2 }), copy('/etc/node.env', { secret: 'b' })], []],
  [
    'the daemon with its wrapper and worker, but no job beside it',
    [copy('sh', { pid: 10 }), daemon, copy('worker', { pid: 12 }), copy('job', { pid: 13 })],
    ['sh', 'daemon', 'worker'],
  ],
  ['neither of two daemons', [daemon, copy('other', { pid: 20, ports: [9000] })], []],
])('an inner token explains %s', (_name, copies, expected) => {
  const marked = markInnerCopies(copies, [token], (pid) => parents[pid]);
  expect(marked.filter(({ innerOf }) => innerOf === 'api').map(({ place }) => place)).toEqual(expected);
});
