import type { ComponentChildren } from 'preact';
import type { Query } from '../api/use-query.ts';
import { useLostAtMs } from '../app/live.tsx';
import { ErrorNotice } from './notice.tsx';

interface Props<Data> {
  readonly query: Query<Data>;
  readonly children: (data: Data) => ComponentChildren;
}

/** Shows a placeholder, then the data. An error appears above the last data that arrived. */
export function Loaded<Data>({ query: { data, error, reload }, children }: Props<Data>) {
  // One banner already says that the connection is lost.
  const isExplained = useLostAtMs() !== null && data !== undefined;
  const retry = (
    <button type="button" class="button" onClick={reload}>
      Try again
    </button>
  );
  return (
    <>
      {error !== undefined && !isExplained && <ErrorNotice error={error} action={retry} />}
      {data === undefined ? error === undefined && <Placeholder /> : children(data)}
    </>
  );
}

export function Placeholder() {
  return (
    <div class="placeholder" role="status" aria-label="Loading">
      <span class="skeleton" />
      <span class="skeleton" />
      <span class="skeleton" />
    </div>
  );
}
