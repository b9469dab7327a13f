import type { ChangeTopic } from '@rollcall/protocol';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useServices } from '../app/services.ts';
import { type HubError, toHubError } from './hub-error.ts';
import { createLoader } from './loader.ts';
import { type Answer, type Input, type Name, urlOf } from './routes.ts';

export interface Query<Data> {
  /** The last response. It stays while the next one loads, and if a live update fails. */
  readonly data?: Data;
  readonly error?: HubError;
  readonly reload: () => void;
}

interface Result<N extends Name> extends Omit<Query<Answer<N>>, 'reload'> {
  /** The input that `data` answers. */
  readonly input?: Input<N>;
}

/** Reads a route, and reads it again when the input changes or the hub announces a change of `topic`. */
export function useQuery<N extends Name>(
  name: N,
  topic: ChangeTopic | readonly ChangeTopic[] | null,
  input: Input<N> = {},
): Query<Answer<N>> & Result<N> {
  const { hub, browser, changes } = useServices();
  const [result, setResult] = useState<Result<N>>({});
  const latest = useRef(input);
  latest.current = input;

  const [loader] = useState(() =>
    createLoader(browser, async () => {
      const asked = latest.current;
      try {
        setResult({ data: await hub.call(name, asked), input: asked });
      } catch (error) {
        const isSameRequest = (other?: Input<N>) => other !== undefined && urlOf(name, other) === urlOf(name, asked);
        setResult((last) => ({ ...(isSameRequest(last.input) ? last : {}), error: toHubError(error) }));
      }
    }),
  );

  useLayoutEffect(loader.loadNow, [urlOf(name, input)]);
  useEffect(() => loader.stop, [loader]);
  const topics = [topic ?? []].flat();
  useEffect(() => {
    const stopped = new AbortController();
    for (const one of topics) changes.addEventListener(one, loader.loadSoon, { signal: stopped.signal });
    return () => stopped.abort();
  }, [changes, topics.join(), loader]);

  return { ...result, reload: loader.loadNow };
}

/** Has data when all queries have data, and an error when any has one. */
export function allOf<Data extends readonly unknown[]>(...queries: { [K in keyof Data]: Query<Data[K]> }): Query<Data> {
  const data: readonly unknown[] = queries.map((query) => query.data);
  const error = queries.find((query) => query.error !== undefined)?.error;
  return {
    ...(data.includes(undefined) ? {} : { data: data as Data }),
    ...(error === undefined ? {} : { error }),
    reload: () => {
      for (const query of queries) query.reload();
    },
  };
}
