/** Applies the filter of a response, without stalling a stream. */
import { Transform } from 'node:stream';
import type { BodyFilter } from '../../../places/token-echo.ts';

const PAUSE_MS = 20;

/** When a stream pauses, `write` gets what the filter has kept back. */
export function unstalled(filter: BodyFilter, write: (rest: Buffer) => unknown): BodyFilter {
  if (!filter.isStream) return filter;
  let timer: NodeJS.Timeout | undefined;
  const onPause = (): void => {
    const rest = filter.end();
    if (rest.length > 0) write(rest);
  };
  return {
    ...filter,
    push: (chunk) => {
      clearTimeout(timer);
      const free = filter.push(chunk);
      if (free !== undefined) timer = setTimeout(onPause, PAUSE_MS);
      return free;
    },
  };
}

export function filtering(plain: BodyFilter, breakOff: () => void): Transform {
  const filter = unstalled(plain, (rest) => stream.push(rest));
  const stream: Transform = new Transform({
    transform: (chunk: Buffer, _encoding, done) => {
      const free = filter.push(chunk);
      if (free === undefined) breakOff();
      else done(null, free);
    },
    flush: (done) => done(null, filter.end()),
  });
  return stream;
}
