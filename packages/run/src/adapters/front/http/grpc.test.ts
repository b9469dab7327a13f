import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import * as grpc from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import type { ProxyPlan, Token } from '../../../plan.ts';
import { NEW, OLD, reservePort, startFront, WAIT } from '../front.fixture.ts';
import { createCertificate } from './http.fixture.ts';

type Served = grpc.ServerDuplexStream<string, string>;

const METHOD = '/test.Echo/Talk';
const encode = (text: string): Buffer => Buffer.from(text);

/** The program repeats each message, and ends when the caller does. */
async function start(plan: Partial<ProxyPlan> = {}) {
  const port = await reservePort(METHOD);
  const started = await startFront({ ports: [port], ...plan });
  const served: Served[] = [];
  const run = async (token: Token, known = token.token) => {
    const talk = (call: Served): void => {
      if (call.metadata.get('authorization')[0] !== `Bearer ${known}`)
        return void call.emit('error', { code: grpc.status.UNAUTHENTICATED, details: 'by the program' });
      served.push(call);
      const trailers = grpc.Metadata.fromHttp2Headers({ 'sum-bin': 'AP8=', seen: known });
      call.on('data', (text: string) => call.write(text === 'tell' ? known : text)).on('end', () => call.end(trailers));
    };
    const server = new grpc.Server();
    server.register(METHOD, talk, encode, String, 'bidi');
    await new Promise((resolve) => server.bindAsync(port.to.text, grpc.ServerCredentials.createInsecure(), resolve));
    onTestFinished(() => server.forceShutdown());
    return { server, readiness: await started.serve(token) };
  };
  const { server, readiness } = await run(OLD);
  expect(readiness).toBe('ready');
  const credentials = plan.tls
    ? grpc.credentials.createSsl(readFileSync(plan.tls.cert))
    : grpc.credentials.createInsecure();
  const client = new grpc.Client(port.listen.text, credentials, {
    'grpc.enable_http_proxy': 0,
    'grpc.enable_retries': 0,
    'grpc.ssl_target_name_override': 'api.test',
  });
  onTestFinished(() => client.close());
  const open = (token: string, deadline = Number.POSITIVE_INFINITY) => {
    const metadata = grpc.Metadata.fromHttp2Headers({ authorization: `Bearer ${token}` });
    const call = client.makeBidiStreamRequest(METHOD, encode, String, metadata, { deadline });
    const got: string[] = [];
    call.on('data', (text: string) => got.push(text)).on('error', () => undefined);
    const ended = new Promise<object>((resolve) =>
      call.on('status', (status: grpc.StatusObject) => resolve({ ...status, got, trailers: status.metadata.getMap() })),
    );
    const say = (text: string) => {
      call.write(text);
      return once(call, 'data');
    };
    return { call, ended, say };
  };
  const ask = (token: string, text = 'hello', deadline?: number) => {
    const { call, ended } = open(token, deadline);
    call.end(text);
    return ended;
  };
  const stop = async () => {
    await started.hold();
    await new Promise((resolve) => server.tryShutdown(resolve));
  };
  return { ...started, server, served, run, open, ask, stop };
}

it.each([false, true])('passes messages and trailers for each version (TLS: %s)', async (hasTls) => {
  const { ask, claimed } = await start({ tls: hasTls ? createCertificate() : undefined });
  const large = 'x'.repeat(3_000_000);
  for (const { token } of [OLD, NEW])
    expect(await ask(token, large)).toMatchObject({
      code: 0,
      got: [large],
      trailers: { seen: token, 'sum-bin': Buffer.from([0, 255]) },
    });
  expect(claimed()).toEqual([]);
  expect(await ask('wrong')).toMatchObject({ code: grpc.status.UNAUTHENTICATED, details: 'node token invalid' });
});

it('lets the program refuse on a shared port', async () => {
  const { ask } = await start({ sharesPort: true });
  expect([await ask(NEW.token), await ask('wrong')]).toMatchObject([{ code: 0 }, { details: 'by the program' }]);
});

it('holds calls through a restart, and counts that time against their deadlines', async () => {
  const { ask, stop, run, served } = await start();
  await ask(OLD.token);
  await stop();
  const deadline = Date.now() + 60_000;
  const held = [OLD, NEW, OLD].map(({ token }) => ask(token, 'held', deadline));
  expect(await ask(OLD.token, 'late', Date.now() + 2_000)).toMatchObject({ code: grpc.status.DEADLINE_EXCEEDED });
  await run(NEW);
  for (const call of held) expect(await call).toMatchObject({ code: 0, got: ['held'] });
  expect(Number(served.at(-1)?.getDeadline())).toBeLessThan(deadline + 2_000);
});

it('notices a program that has not taken its new token', async () => {
  const { stop, run } = await start();
  await stop();
  expect((await run(NEW, OLD.token)).readiness).toBe('worse');
});

it('ends only the streams of a version that has ended, and the others for a restart', async () => {
  const { open, front, stop } = await start();
  const old = open(OLD.token);
  const current = open(NEW.token);
  await Promise.all([old.say('the'), current.say('the')]);
  const looking = setInterval(() => front.poll({ accept: [NEW], disabled: [] }), 50);
  onTestFinished(() => clearInterval(looking));
  expect(await old.ended).toMatchObject({ code: grpc.status.UNAVAILABLE });
  await Promise.all([current.say('more'), sleep(5_000)]);
  await stop();
  expect(await current.ended).toMatchObject({ code: grpc.status.UNAVAILABLE, got: ['the', 'more'] });
});

it('passes a cancellation to the program, and a crash to the caller', async () => {
  const { open, served, server } = await start();
  const staying = open(OLD.token);
  const leaving = open(OLD.token);
  await Promise.all([staying.say('a'), leaving.say('b')]);
  leaving.call.cancel();
  await expect.poll(() => served.slice(-2).map(({ cancelled }) => cancelled), WAIT).toEqual([false, true]);
  server.forceShutdown();
  expect(await staying.ended).toMatchObject({ code: grpc.status.UNAVAILABLE });
});

it('gives no caller a message with a newer version', async () => {
  const { open, ask, stop, run } = await start();
  await stop();
  await run(NEW);
  const talk = open(OLD.token);
  expect([await talk.say('the-new'), await talk.say('pong')]).toEqual([['the-new'], ['pong']]);
  talk.call.end();
  expect(await ask(NEW.token, 'tell')).toMatchObject({ code: 0, got: [NEW.token] });
  expect(await ask(OLD.token, 'tell')).toMatchObject({ code: grpc.status.UNAVAILABLE, got: [] });
});
