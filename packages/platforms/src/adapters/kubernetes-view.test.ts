/** Failures and counts of requests, which a real API server does not show on demand. */
import { expect, it, onTestFinished } from 'vitest';
import { PlatformError } from '../secret-store.ts';
import { connectKubernetes } from './kubernetes.ts';
import { createView } from './kubernetes-view.ts';

const { signal } = new AbortController();
const named = (name: string) => ({ metadata: { name, resourceVersion: '1' } }) as never;

function serve() {
  const server = {
    names: ['a'],
    lists: 0,
    gate: Promise.resolve(),
    watches: [] as { send(name: string): void; end(): void }[],
  };
  const view = createView('shop', {
    ...connectKubernetes({}),
    async visit(_path, _selector, onObject) {
      server.lists += 1;
      for (const name of server.names) onObject(named(name));
      await server.gate;
      return '1';
    },
    watch: (_path, _from, onChange) =>
      new Promise((end) => server.watches.push({ send: (name) => onChange(named(name), false), end })),
  });
  const names = async (maxAgeMs = 0, until = signal) =>
    (await view.list('pods', until, maxAgeMs)).map(({ metadata }) => metadata.name);
  return { server, view, names };
}

it('shares a list request between callers, unless it started before the call', async () => {
  const { server, names } = serve();
  const gate = Promise.withResolvers<void>();
  const impatient = new AbortController();
  server.gate = gate.promise;
  const early = names();
  const canceled = names(0, impatient.signal);
  impatient.abort();
  await expect(canceled).rejects.toMatchObject({ kind: 'unreachable' });
  server.names = ['b'];
  const late = Promise.all(Array.from({ length: 5 }, () => names()));
  gate.resolve();
  expect([await early, (await late).join(''), await names(Infinity), server.lists]).toEqual([['a'], 'bbbbb', ['b'], 2]);
});

it('does not answer from an earlier list after a failure', async () => {
  const { server, names } = serve();
  expect(await names()).toEqual(['a']);
  server.gate = Promise.reject(new PlatformError('denied', 'Forbidden'));
  server.gate.catch(() => undefined);
  for (const maxAgeMs of [0, Infinity]) await expect(names(maxAgeMs)).rejects.toThrow('Forbidden');
});

it('shares a watch, and reports the changes that happened between two watches', async () => {
  const { server, view } = serve();
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  const heard: string[][] = [[], []];
  for (const own of heard) {
    view.follow(
      'pods',
      ({ object, isDeleted, isLive }) =>
        own.push(`${isDeleted ? '-' : '+'}${object.metadata.name}${isLive ? ' live' : ''}`),
      ended.signal,
    );
    await expect.poll(() => view.isWatched('pods'), { timeout: 10_000 }).toBe(true);
  }
  expect(server.watches).toHaveLength(1);
  server.watches[0]?.send('b');
  server.names = ['b', 'c'];
  server.watches[0]?.end();
  await expect.poll(() => heard.map(String), { timeout: 10_000 }).toEqual(['+a,+b live,-a,+c', '+a,+b live,-a,+c']);
});
