/** Unusual messages of HTTP/1, with a daemon that writes its answers byte for byte. */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { pairsOf } from '../../../proxy/headers.ts';
import { WAIT } from '../front.fixture.ts';
import { compare, type Route, standBefore } from './http.fixture.ts';

const head = (status: string, ...lines: string[]): string => [`HTTP/1.1 ${status}`, ...lines, '', ''].join('\r\n');
const CHUNKED = 'Transfer-Encoding: chunked';
const CLOSE = 'Connection: close';
const OK = `${head('200 OK', 'Content-Length: 2', CLOSE)}ok`;
const HINTS = head('103 Early Hints', 'Link: </a.css>');
const CONTINUE = head('100 Continue');
const LARGE = 'x'.repeat(1_000_000);
const withLf = (answer: string): string => answer.replaceAll('\r', '');

/** Each hop has its own framing, and only the order of equal names has a meaning. */
const linesOf = (raw: string[]): string[] =>
  pairsOf(raw)
    .map(([name, value]) => [name.toLowerCase(), value] as const)
    .filter(([name]) => !['connection', 'keep-alive', 'transfer-encoding'].includes(name))
    .sort(([a], [b]) => a.localeCompare(b))
    .map((pair) => pair.join(': '));

async function start(answer: string | string[], staysOpen = false) {
  const seen: { line: string; headers: string[]; body: string; trailers: string[] }[] = [];
  const respond = async (got: IncomingMessage): Promise<void> => {
    const { socket, method, url, rawHeaders } = got;
    if (url === '/ready') return void socket.end(OK);
    const body = await text(got);
    seen.push({ line: `${method} ${url}`, headers: linesOf(rawHeaders), body, trailers: got.rawTrailers });
    for (const packet of [answer].flat()) {
      socket.write(packet, 'latin1');
      await nextTurn();
    }
    if (!staysOpen) socket.end();
  };
  return { ...(await standBefore(createServer((got) => void respond(got)))), seen };
}

function sendRaw({ to, token }: Route, line: string, headers: string[], body = ''): Socket {
  const socket = connect(to);
  onTestFinished(() => void socket.destroy());
  socket.write([line, `Authorization: ${token}`, ...headers, CLOSE, '', body].join('\r\n'), 'latin1');
  return socket;
}

describe.each([
  ['Http1Client', {}],
  ['the client of Node', { 'Content-Length': 0 }],
])('a response that comes through %s', (_, own) => {
  const open = ({ to, token }: Route, method = 'GET') =>
    request({ ...to, method, agent: false, insecureHTTPParser: true, headers: { ...own, Authorization: token } }).end();
  const ask = async (route: Route, method?: string) => {
    const hints: string[][] = [];
    const sent = open(route, method).on('error', () => undefined);
    sent.on('information', ({ statusCode, rawHeaders }) => statusCode > 100 && hints.push(linesOf(rawHeaders)));
    const [got] = (await once(sent, 'response')) as [IncomingMessage];
    let body = '';
    for await (const chunk of got.setEncoding('latin1')) body += await nextTurn(chunk as string);
    const status = `${got.statusCode} ${got.statusMessage}`;
    const headers = linesOf(got.rawHeaders);
    return { hints, status, headers, body: body.length > 99 ? hash('sha1', body) : body, trailers: got.rawTrailers };
  };
  const read = (route: Route) =>
    ask(route).then(
      ({ body }) => body,
      () => 'broken',
    );

  it.each<[string, string | string[], string?]>([
    ['an unrequested 100', CONTINUE + OK, 'POST'],
    ['several interim responses', [CONTINUE + HINTS, head('102 Processing'), HINTS + OK]],
    ['bare LF', withLf(CONTINUE + HINTS + OK)],
    [
      'bare LF, byte by byte',
      [
        ...withLf(CONTINUE + OK)
          .slice(0, -2)
          .split(''),
        'ok',
      ],
    ],
    ['CRLF, byte by byte', `${HINTS}${head('200 OK', CHUNKED)}2\r\nok\r\n0\r\n\r\n`.split('')],
    ['bare LF and a body that looks like a head', ['HTTP/1.0 200 OK\nA: b\r\n\n', withLf(CONTINUE)]],
    ['an empty line before the head', `\r\n${withLf(OK)}`],
    ['a close-delimited body', [head('200 OK'), 'a', 'b']],
    ['a large close-delimited body', head('200 OK') + LARGE],
    ['a close-delimited body that fills one buffer', head('200 OK') + LARGE.slice(0, 131_053)],
    [
      'a large body before a close',
      head('200 OK', 'Content-Type: image/png', 'Content-Length: 1000000', CLOSE) + LARGE,
    ],
    ['an empty body', head('200 OK', 'Content-Length: 0')],
    ['HEAD with a length', head('200 OK', 'Content-Length: 9'), 'HEAD'],
    ['HEAD with chunks', head('200 OK', CHUNKED), 'HEAD'],
    ['204', head('204 No Content')],
    ['204 with a length', head('204 No Content', 'Content-Length: 2')],
    ['304 with a length', head('304 Not Modified', 'Content-Length: 9', 'ETag: "a"')],
    ['a range', `${head('206 Partial Content', 'Content-Range: bytes 1-2/9', 'Content-Length: 2')}ok`],
    ['trailers', `${head('200 OK', CHUNKED, 'Trailer: Sum')}2;a=b\r\nok\r\n0\r\nSum: 1\r\nSum: 2\r\n\r\n`],
    ['repeated and empty headers', head('200 OK', 'Set-Cookie: b', 'Empty:', 'Set-Cookie: a')],
    ['bytes beyond ASCII', `${head('200 OK', 'Content-Length: 1', 'Content-Disposition: a; filename="\xc3\xa4"')}\xff`],
    ['a status of its own', head('799 Odd Thing')],
  ])('is the same for %s', async (_name, answer, method) => {
    await compare(await start(answer), (route) => ask(route, method));
  });

  it.each([
    ['a length', ['Content-Length: 4'], 'ok', 'ay'],
    ['a length and a close', ['Content-Length: 4', CLOSE], 'ok', 'ay'],
    ['chunks', [CHUNKED], '4\r\nokay\r\n', '0\r\n\r\n'],
    ['chunks and a close', [CHUNKED, CLOSE], '4\r\nokay\r\n', '0\r\n\r\n'],
  ])('stays truncated with %s', async (_name, lines, part, rest) => {
    expect(await compare(await start([head('200 OK', ...lines), part]), read)).toBe('broken');
    expect(await compare(await start([head('200 OK', ...lines), part, rest]), read)).toBe('okay');
  });

  it.each([
    ['GET', `${head('200 OK', 'Trailer: Sum', 'Content-Length: 2')}ok`],
    ['HEAD', head('200 OK', 'Trailer: Sum')],
    ['GET', head('304 Not Modified', 'Trailer: Sum', CHUNKED)],
  ])('may announce trailers that it cannot have: %s %j', async (method, answer) => {
    await compare(await start(answer), async (route) => ({ ...(await ask(route, method)), headers: [] }));
  });

  it.each([
    ['1', 'ok'],
    ['\x01', 'broken'],
  ])('with the trailer %j is %s', async (value, result) => {
    const { proxied } = await start([`${head('200 OK', CHUNKED)}2\r\nok\r\n`, `0\r\nSum: ${value}\r\n\r\n`]);
    for (const route of proxied) expect(await read(route)).toBe(result);
  });

  it('loses the headers of its connection', async () => {
    const lines = ['Connection: close, X-Hop', 'X-Hop: 1', 'Proxy-Connection: close', 'Upgrade: h2', 'X-Kept: 1'];
    const { direct, proxied } = await start(
      head('103 Early Hints', 'Connection: X-Hop', ...lines.slice(1)) + head('200 OK', ...lines),
    );
    expect((await ask(direct)).headers).toHaveLength(4);
    for (const route of proxied)
      expect(await ask(route)).toMatchObject({ hints: [['x-kept: 1']], headers: ['x-kept: 1'] });
  });

  it.each(['image/png', 'text/plain'])('shows its head before a late body of %s', async (type) => {
    await compare(await start(head('200 OK', `Content-Type: ${type}`, 'Content-Length: 2'), true), async (route) => {
      const [got] = (await once(open(route), 'response')) as [IncomingMessage];
      return got.destroy().statusCode;
    });
  });

  it.each([
    ['-ERR unknown command\r\n', true],
    ['-ERR unknown command\r\n', false],
    [`${head('200 OK', 'Content-Length: 2', CHUNKED)}0\r\n\r\n`, false],
    [head('200 OK', 'A: \x01'), false],
    [`${head('200 OK', 'A: \x01', 'Content-Length: 2')}ok`, false],
  ])('becomes 502 for %j (the connection stays open: %s)', async (answer, staysOpen) => {
    const { proxied, seen } = await start(answer, staysOpen);
    for (const route of proxied) expect((await ask(route)).status).toBe('502 Bad Gateway');
    expect(seen).toHaveLength(2);
  });
});

it.each<[string, string[], string?]>([
  ['GET //a/../%2f%zz?b=|&c={"}', ['Cookie: b', 'Cookie: a', 'Empty:', 'Name: \xc3\xa4']],
  ['GET http://api.test/a', []],
  ['OPTIONS *', []],
  ['GET /', ['Range: bytes=1-2', 'If-Range: "a"']],
  ['GET /', ['Content-Length: 2'], 'ok'],
  ['DELETE /', []],
  ['DELETE /', ['Content-Length: 0', 'Name: \xc3\xa4']],
  ['PROPFIND /', ['Content-Length: 2'], 'ok'],
  ['PUT /', ['Content-Length: 2', 'Expect: 100-continue', 'Name: \xc3\xa4'], 'ok'],
  ['PUT /', ['Content-Length: 2', 'Expect: 100-continue', 'Content-Disposition: a; filename="\xc3\xa4"'], 'ok'],
  ['POST /', [CHUNKED, 'Trailer: Sum', 'Name: \xc3\xa4'], '2\r\nok\r\n0\r\nSum: 1\r\n\r\n'],
  ['POST /', ['Connection: Content-Length, Host', 'Content-Length: 2'], 'ok'],
])('gives the daemon the same request for %s %j', async (line, headers, body) => {
  const started = await start(OK);
  await compare(started, async (route) => {
    expect(await text(sendRaw(route, `${line} HTTP/1.1`, ['Host: api.test', ...headers], body))).toMatch(/\nok$/);
    return started.seen.pop();
  });
});

describe.each([[[]], [['Content-Length: 0']]])('a request with %j', (own: string[]) => {
  it('loses the headers of its connection', async () => {
    const { direct, proxied, seen } = await start(OK);
    const hop = ['te: gzip', 'proxy-connection: close', 'x-hop: 1', 'x-skip: 1'];
    const headers = ['Host: a', 'Connection: TE,X-HOP', 'Connection: x-skip', 'X-Kept: 1', ...hop, ...own];
    for (const route of [direct, ...proxied]) await text(sendRaw(route, 'GET / HTTP/1.1', headers));
    const [all, ...passed] = seen.map((one) => one.headers);
    expect(all).toEqual(expect.arrayContaining(hop));
    expect(passed).toEqual(proxied.map(() => all?.filter((line) => !hop.includes(line))));
  });

  it('needs no Host in HTTP/1.0, and gets neither chunks nor interim responses', async () => {
    const { proxied } = await start(`${HINTS}${head('200 OK', CHUNKED, 'Trailer: A')}2\r\nok\r\n0\r\nA: 1\r\n\r\n`);
    for (const route of proxied)
      expect(await text(sendRaw(route, 'GET / HTTP/1.0', own))).toBe(`${head('200 OK', CLOSE)}ok`);
  });

  it('is reset in HTTP/1.0 if the chunks break off', async () => {
    const { proxied, sockets } = await start(`${head('200 OK', CHUNKED)}2\r\nok\r\n`, true);
    for (const route of proxied) {
      let got = '';
      const socket = sendRaw(route, 'GET / HTTP/1.0', ['Host: a', ...own]).on('data', (chunk) => {
        got += String(chunk);
      });
      await vi.waitUntil(() => got.endsWith('ok'), WAIT);
      sockets.at(-1)?.destroy();
      await expect(once(socket, 'end')).rejects.toThrow('ECONNRESET');
    }
  });
});

it.each([
  [CHUNKED, 'f4241\r\nx', '\r\n0\r\n\r\n'],
  ['Content-Length: 1000001', 'x', ''],
])('serves the next request after an early response to an upload with %s', async (framing, first, last) => {
  const { proxied, sockets } = await standBefore(createServer(({ socket }) => socket.end(OK)));
  for (const { to, token } of proxied) {
    const headers = `Host: a\r\nAuthorization: ${token}\r\n`;
    const socket = connect(to);
    onTestFinished(() => void socket.destroy());
    socket.write(`PUT / HTTP/1.1\r\n${headers}${framing}\r\n\r\n${first}`);
    await vi.waitUntil(() => socket.bytesRead > 0 && sockets.at(-1)?.closed, WAIT);
    socket.write(`${LARGE}${last}GET / HTTP/1.1\r\n${headers}${CLOSE}\r\n\r\n`);
    expect((await text(socket)).match(/200 OK/g)).toHaveLength(2);
  }
});

describe.each([
  [CHUNKED, '1e8480\r\n'],
  ['Content-Length: 2000000', ''],
])('if the daemon resets its connection during an upload with %s', (framing, first) => {
  /** Returns everything that the caller receives. */
  async function upload(answer: string): Promise<string> {
    const { proxied } = await standBefore(
      createServer(({ socket, url }) => {
        if (url === '/ready') return void socket.end(OK);
        // The front then has more of the body to send before it reads the response.
        caller.write(LARGE);
        socket.write(answer);
        socket.resetAndDestroy();
      }),
    );
    let got = '';
    const caller = sendRaw(proxied[0], 'PUT / HTTP/1.1', ['Host: a', framing], first + LARGE);
    caller.on('error', () => undefined).on('data', (chunk) => (got += String(chunk)));
    await new Promise((resolve) => caller.once('close', resolve));
    return got;
  }

  it('the caller receives the response that the daemon has sent', async () => {
    expect(await upload(`${head('413 Too Large', 'Content-Length: 2', CLOSE)}no`)).toMatch(/^HTTP\/1.1 413 .*no$/s);
  });

  it('the caller receives 502 if the daemon has sent no response', async () => {
    expect(await upload('')).toMatch(/^HTTP\/1.1 502 /);
  });

  it('a response without a length stays incomplete', async () => {
    expect(await upload(`${head('200 OK')}part`)).toMatch(/^HTTP\/1.1 200 .*part\r\n$/s);
  });
});
