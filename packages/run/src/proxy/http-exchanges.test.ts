import { describe, expect, it } from 'vitest';
import { HttpExchanges, type HttpState } from './http-exchanges.ts';

const GET = 'GET / HTTP/1.1\r\nHost: a\r\n\r\n';
const OK = 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok';
const post = (fields: string, body = ''): string => `POST / HTTP/1.1\r\n${fields}\r\n\r\n${body}`;
const answer = (status: number, fields = 'Server: a', body = ''): string =>
  `HTTP/1.1 ${status} X\r\n${fields}\r\n\r\n${body}`;
const CHUNKED = 'Transfer-Encoding: chunked';
const CHUNKS = '5;a=b\r\n0\r\n\r\n\r\nA\r\n0123456789\r\n0\r\nSum: 1\r\n\r\n';
const EXPECTING = post('Expect: 100-continue\r\nContent-Length: 2');

describe.each([1, 7, 1_000_000])('in pieces of %i bytes', (size) => {
  /** The caller speaks first, and the sides take turns. Returns each state, and what the caller gets. */
  function play(turns: readonly string[], http = new HttpExchanges()): { states: HttpState[]; received: string } {
    const [states, received]: [HttpState[], Buffer[]] = [[], []];
    for (const [turn, text] of turns.entries())
      for (let at = 0; at < text.length; at += size) {
        const bytes = Buffer.from(text.slice(at, at + size), 'latin1');
        if (turn % 2 === 0) expect(http.hearCaller(bytes)).toBe(bytes.length);
        else received.push(http.hearProgram(bytes));
        states.push(http.state);
      }
    return { states, received: Buffer.concat(received).toString('latin1') };
  }

  it.each<[string, HttpState, ...string[]]>([
    ['a body that looks like a request', 'idle', post(`content-length: ${GET.length}`, GET), OK],
    ['chunks with extensions and trailers', 'idle', post(CHUNKED, CHUNKS), answer(200, CHUNKED, CHUNKS)],
    ['HEAD', 'idle', GET.replace('GET', 'HEAD'), answer(200, 'Content-Length: 9')],
    ['204', 'idle', GET, answer(204)],
    ['304', 'idle', GET, answer(304, 'Content-Length: 9')],
    ['early hints', 'idle', GET, answer(103) + OK],
    ['100 Continue', 'idle', EXPECTING, answer(100), 'ab', OK],
    ['an answer before the body', 'idle', post('Content-Length: 2'), OK, 'ab'],
    ['requests sent ahead', 'idle', GET + GET, OK + OK],
    ['bare line feeds', 'idle', GET.replaceAll('\r', ''), OK.replaceAll('\r', '')],
    ['a refused upgrade', 'idle', post('Connection: Upgrade\r\nUpgrade: h2c'), OK],
    ['HTTP/1.0 with keep-alive', 'idle', 'GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n', OK],
    ['HTTP/1.0', 'done', 'GET / HTTP/1.0\r\n\r\n', OK],
    ['a last request', 'done', post('Connection: close'), OK],
    ['a last response', 'done', GET, answer(204, 'Connection: close')],
    ['a body without a length', 'running', GET, answer(200, 'Server: a', OK)],
    ['events', 'streaming', GET, answer(200, `Content-Type: text/event-stream\r\n${CHUNKED}`)],
    ['a WebSocket', 'unknown', post('Upgrade: websocket'), answer(101), GET, OK],
    ['a tunnel', 'unknown', 'CONNECT a:1 HTTP/1.1\r\n\r\n', answer(200, 'Content-Length: 0'), GET, OK],
    ['HTTP/2', 'unknown', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', OK],
    ['TLS', 'unknown', '\x16\x03\x01', '\x16\x03\x03', GET, OK],
    ['the PROXY protocol', 'unknown', `PROXY UNKNOWN\r\n${GET}`, OK],
    ['a greeting', 'unknown', '', '220 hello\r\n', GET, OK],
    ['a refusal of a body that may never come', 'unknown', EXPECTING, answer(417, 'Content-Length: 0'), 'ab'],
    ['two lengths', 'unknown', post('Content-Length: 1\r\nContent-Length: 0'), OK],
    ['a length and chunks', 'unknown', post(`Content-Length: 0\r\n${CHUNKED}`, CHUNKS), OK],
    ['a folded line', 'unknown', post('A: b\r\n Content-Length: 0'), OK],
    ['a chunk that is too long', 'unknown', post(CHUNKED, '1\r\nab\r\n0\r\n\r\n'), OK],
  ])('classifies %s as %s, is not idle before the last byte, and changes no bytes', (_, state, ...turns) => {
    const { states, received } = play(turns);
    expect(states.at(-1)).toBe(state);
    expect(states.slice(0, -1).filter((one) => one === 'idle' || one === 'done')).toEqual([]);
    expect(received).toBe(turns.filter((_text, turn) => turn % 2 === 1).join(''));
  });

  it.each([
    [
      'in place of keep-alive',
      [GET, answer(200, 'connection: keep-alive\r\nKeep-Alive: timeout=5\r\nContent-Length: 14', '\nConnection: \n')],
      answer(200, 'Content-Length: 14\r\nConnection: close', '\nConnection: \n'),
    ],
    [
      'in a final response',
      [GET, answer(103) + answer(204)],
      answer(103) + answer(204, 'Server: a\r\nConnection: close'),
    ],
    ['when no request waits', [GET + GET, OK + answer(204)], OK + answer(204, 'Server: a\r\nConnection: close')],
    ['never at an upgrade', [GET, answer(101, 'Connection: upgrade', 'a')], answer(101, 'Connection: upgrade', 'a')],
    ['never in another protocol', [GET, '-ERR\r\n+OK'], '-ERR\r\n+OK'],
  ])('adds Connection: close %s', (_, turns, received) => {
    expect(play(turns, Object.assign(new HttpExchanges(), { saysClose: true })).received).toBe(received);
  });
});

it('stops before the second request, also within one piece', () => {
  const http = Object.assign(new HttpExchanges(), { stopsRequests: true });
  expect(http.hearCaller(Buffer.from(GET + GET))).toBe(GET.length);
  http.hearProgram(Buffer.from(OK));
  expect([http.state, http.hearCaller(Buffer.from(GET))]).toEqual(['idle', 0]);
});

it.each([
  ['an endless line', `${GET}${'a'.repeat(300_000)}`],
  ['endless requests', GET.repeat(2_000)],
])('stops following %s', (_, text) => {
  const http = new HttpExchanges();
  expect([http.hearCaller(Buffer.from(text)), http.state]).toEqual([text.length, 'unknown']);
});
