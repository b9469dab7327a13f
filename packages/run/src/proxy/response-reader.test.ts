import fc from 'fast-check';
import { expect, it } from 'vitest';
import { ResponseReader } from './response-reader.ts';

const head = (status: string, ...lines: string[]): string => [`HTTP/1.1 ${status}`, ...lines, '', ''].join('\r\n');
const CHUNKED = 'Transfer-Encoding: chunked';

/** Reads all pieces through one buffer, as the client does. */
function read(pieces: string | string[], method = 'GET') {
  const seen = { interim: [] as number[], status: 0, fields: [] as string[], body: '' };
  const reader = new ResponseReader(method, 1_000, {
    onInterim: (status) => seen.interim.push(status),
    onHead: (status, _reason, fields) => Object.assign(seen, { status, fields }),
    onData: (chunk) => (seen.body += chunk.toString('latin1')),
  });
  const buffer = Buffer.alloc(10_000);
  for (const piece of [pieces].flat()) reader.read(buffer.subarray(0, buffer.fill(0).write(piece, 'latin1')));
  return { ...seen, reader };
}

const messages = fc
  .record({
    chunks: fc.array(fc.string({ unit: fc.constantFrom('a', '0', '\r', '\n', '\xff'), minLength: 1 })),
    hasChunks: fc.boolean(),
    hasInterim: fc.boolean(),
    lineEnd: fc.constantFrom('\n', '\r\n'),
  })
  .map(({ chunks, hasChunks, hasInterim, lineEnd }) => {
    const body = chunks.join('');
    const heads =
      (hasInterim ? head('100 Continue') + head('103 Early Hints') : '') +
      head('200 OK', hasChunks ? CHUNKED : `Content-Length: ${body.length}`);
    const framed = `${chunks.map((one) => `${one.length.toString(16)};a=b\r\n${one}\r\n`).join('')}0\r\nSum: 1\r\n\r\n`;
    const text = heads.replaceAll('\r\n', lineEnd) + (hasChunks ? framed : body);
    return { text, body, interim: hasInterim ? [103] : [], trailers: hasChunks ? ['Sum', '1'] : [] };
  });

it('reads the same response wherever the packets end', () => {
  fc.assert(
    fc.property(messages, fc.array(fc.nat()), ({ text, body, interim, trailers }, numbers) => {
      const cuts = [0, ...numbers.map((one) => one % text.length).sort((a, b) => a - b)];
      expect(read(cuts.map((from, at) => text.slice(from, cuts[at + 1])))).toMatchObject({
        status: 200,
        interim,
        body,
        reader: { isComplete: true, isReusable: true, trailers },
      });
    }),
  );
});

it('never treats a partial response as complete', () => {
  fc.assert(
    fc.property(messages, fc.nat(), ({ text }, number) => {
      const { reader } = read(text.slice(0, number % text.length));
      reader.readEnd();
      expect(reader.isComplete).toBe(false);
    }),
  );
});

it.each([
  ['Content-Length: 2', 'ab'],
  [CHUNKED, '2\r\nab\r\n0\r\n\r\n'],
])('ignores an empty Transfer-Encoding after %s', (framing, sent) => {
  const { fields, body, reader } = read(head('200 OK', framing, 'Transfer-Encoding:') + sent);
  expect([fields, body, reader.isComplete]).toEqual([framing.split(': '), 'ab', true]);
});

it('removes only spaces and tabs around a value, and joins a folded line', () => {
  const { fields } = read(head('200 OK', 'A: \t\xc3\xa0 ', 'B:', 'C: c', '\td'));
  expect(fields).toEqual(['A', '\xc3\xa0', 'B', '', 'C', 'c d']);
});

it.each<[string, boolean, string?]>([
  [head('200 OK', 'Content-Length: 0', 'Keep-Alive: timeout=5'), true],
  [head('200 OK', 'Content-Length: 0', 'Keep-Alive: timeout=1'), false],
  [head('200 OK', 'Content-Length: 0', 'Connection: a, Close'), false],
  [`${head('200 OK', 'Content-Length: 1')}ab`, false],
  [head('200 OK', 'Content-Length: 0'), false, 'HEAD'],
  [head('204 No Content'), true],
  [head('304 Not Modified', 'Content-Length: 1'), false],
  [head('304 Not Modified', CHUNKED), false],
  [head('200 OK'), false],
  [head('200 OK', 'Transfer-Encoding: chunked, gzip'), false],
  ['HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n', false],
  ['HTTP/1.0 200 OK\r\nContent-Length: 0\r\nConnection: Keep-Alive\r\n\r\n', true],
])('after %j, the connection is reusable: %s', (text, isReusable, method) => {
  const { reader } = read(text, method);
  reader.readEnd();
  expect(reader).toMatchObject({ isComplete: true, isReusable });
});

it.each([
  ['SSH-2.0', 'HPE_INVALID_CONSTANT'],
  [head('99 Low'), 'HPE_INVALID_STATUS'],
  [head('101 Switching Protocols'), 'HPE_INVALID_STATUS'],
  [head('200 OK', 'Content-Length : 1'), 'HPE_INVALID_HEADER_TOKEN'],
  [head('200 OK', ' Content-Length: 1'), 'HPE_INVALID_HEADER_TOKEN'],
  [head('200 OK', 'no colon'), 'HPE_INVALID_HEADER_TOKEN'],
  [head('200 OK', 'A: b\rContent-Length: 1'), 'HPE_INVALID_HEADER_TOKEN'],
  [head('200 OK', `A: ${'b'.repeat(1_000)}`), 'HPE_HEADER_OVERFLOW'],
  [head('200 OK', 'Content-Length: 1', 'Content-Length: 2'), 'HPE_INVALID_CONTENT_LENGTH'],
  [head('200 OK', 'Content-Length: +1'), 'HPE_INVALID_CONTENT_LENGTH'],
  [head('200 OK', `Content-Length: ${'9'.repeat(16)}`), 'HPE_INVALID_CONTENT_LENGTH'],
  [head('200 OK', 'Content-Length: 1', CHUNKED), 'HPE_INVALID_TRANSFER_ENCODING'],
  [`${head('200 OK', CHUNKED)}0x1\r\n`, 'HPE_INVALID_CHUNK_SIZE'],
  [`${head('200 OK', CHUNKED)}1\n`, 'HPE_INVALID_CHUNK_SIZE'],
  [`${head('200 OK', CHUNKED)}1\r\nab\r\n`, 'HPE_INVALID_CHUNK_SIZE'],
])('rejects %j', (text, code) => {
  expect(() => read(text)).toThrow(expect.objectContaining({ code }));
});
