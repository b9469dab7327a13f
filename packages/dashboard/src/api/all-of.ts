import type { Query } from './use-query.ts';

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
