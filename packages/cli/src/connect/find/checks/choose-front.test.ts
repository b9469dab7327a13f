import { expect, it } from 'vitest';
import { askForChecks, flagsOf, type Secret, type Server, searchChecks } from './choose-front.ts';
import type { Get } from './find-check.ts';

const API: Secret = { secret: 'api', token: 'right', wrong: 'wrong', isKey: false };
const SIGNING: Secret = { secret: 'signing', token: 'a-key', wrong: 'wrong', isKey: true };
const orders: Get = async (path, headers) => (path !== '/orders' ? 404 : headers['X-Key'] === 'right' ? 200 : 401);

function serverOf(get: Get, secrets = [API], ports = [8000]): Server {
  return {
    name: 'shop.service',
    secrets,
    ports: ports.map((port) => ({ port, listen: `:${port}`, get })),
    tryCommand: async () => expect.unreachable(),
  };
}

async function converse(server: Server, ...answers: string[]) {
  const questions: string[] = [];
  const { fronts: checks, check } = await askForChecks(
    server,
    async (question) => answers[questions.push(question) - 1] ?? '',
  );
  return { questions, check, flags: flagsOf(checks, ['mail', ...server.secrets.map(({ secret }) => secret)]) };
}

it('proposes no front for a program that checks nothing', async () => {
  const { questions, flags } = await converse(serverOf(orders), '');
  expect([questions.length, flags]).toEqual([1, undefined]);
});

it('proves an example, and asks again after one that the server does not confirm', async () => {
  const { questions, flags } = await converse(serverOf(orders), '-H X-Key:TOKEN /other', '-H X-Key:TOKEN /orders');
  expect(questions[1]).toMatch(/must fail without the secret.* answered 404\./);
  expect(flags).toEqual({
    secret: ['api', 'mail'],
    listen: [':8000'],
    header: ['X-Key'],
    sharePort: true,
    readyPath: ['/orders'],
  });
});

it('gives up after three answers that do not fit', async () => {
  await expect(converse(serverOf(orders), 'yes', 'yes', 'yes')).rejects.toMatchObject({ code: 'unit_check_unclear' });
});

it('asks for the port and the secret of a signature only if several could be meant', async () => {
  const example = `-H 'Authorization: Bearer JWT'`;
  const one = await converse(serverOf(orders, [SIGNING]), `${example} /q`);
  expect(one).toMatchObject({ questions: { length: 1 }, flags: { jwt: true, listen: [':8000'] } });
  const server = serverOf(orders, [API, SIGNING], [8000, 9000]);
  const several = await converse(server, `${example} /q`, `${example} :9000/q`, 'signing');
  expect(several.flags).toMatchObject({ secret: ['signing', 'mail', 'api'], listen: [':9000'] });
});

it('sends no key, and no token in a URL', async () => {
  const sent: string[] = [];
  const server = serverOf(
    async (path, headers) => (sent.push(JSON.stringify([path, headers])) > 0 ? 401 : undefined),
    [SIGNING, API],
  );
  expect(await searchChecks(server)).toEqual([]);
  expect((await converse(server, '/lab?token=TOKEN')).flags).toMatchObject({ queryParameter: ['token'] });
  expect(sent.join()).toContain('Bearer right');
  expect(sent.join()).not.toMatch(/a-key|token=/);
});

/** A server with TLS on port 8443, unless `changes` say otherwise. `results` answer its commands in order. */
function checkedServer(changes: Partial<Server> = {}, ...results: Awaited<ReturnType<Server['tryCommand']>>[]) {
  const tried: string[] = [];
  const server: Server = {
    ...serverOf(orders, [API], []),
    otherPorts: [{ port: 8443 }],
    originOf: (port = 8443) => `${port === 8443 ? 'https' : 'http'}://127.0.0.1:${port}`,
    tryCommand: async (command) => results[tried.push(command) - 1] ?? { isHealthOnly: false },
    ...changes,
  };
  return { server, tried };
}

const PLAIN_PORT = { ports: serverOf(orders).ports };

it.each(['log-in --password-file "$SECRET_FILE"', `REDISCLI_AUTH=\${SECRET} redis-cli ping | grep -q 'PONG'`])(
  'uses the command %s as a check, exactly as typed',
  async (command) => {
    const { check, flags } = await converse(checkedServer(PLAIN_PORT).server, command);
    expect([check, flags]).toEqual([{ command, secret: 'api', isHealthOnly: false }, undefined]);
  },
);

it.each<[string, Partial<Server>, string]>([
  ['a server without plain HTTP', {}, '/orders'],
  ['the TLS port of a server that also has plain HTTP', PLAIN_PORT, ':8443/orders'],
  ['an HTTPS address', PLAIN_PORT, 'https://127.0.0.1:8443/orders'],
])('proposes a check and no front for %s', async (_what, changes, address) => {
  const { check, flags } = await converse(checkedServer(changes).server, `curl -H 'X-Key: TOKEN' ${address}`);
  expect(flags).toBeUndefined();
  expect(check?.command).toMatch(/"\$SECRET_FILE".* https:\/\/127\.0\.0\.1:8443\/orders /);
  expect(check?.command).not.toContain(API.token);
});

it('proposes a front and a check for a server that checks the token only in a POST', async () => {
  const example = `curl -X POST -H 'X-Key: TOKEN' :8000/jobs`;
  const { check, flags } = await converse(checkedServer(PLAIN_PORT).server, example);
  expect(check?.command).toContain('-X POST http://127.0.0.1:8000/jobs');
  expect(flags).toMatchObject({ listen: [':8000'], header: ['X-Key'], readyPath: ['POST /jobs'] });
  const open = await converse(checkedServer(PLAIN_PORT, { isHealthOnly: true }).server, example);
  expect([open.check, open.flags]).toEqual([undefined, undefined]);
  expect(open.questions[1]).toContain('also succeeds with a wrong token');
});

it('asks again after a command that fails, and keeps one that is only a health check', async () => {
  const { server } = checkedServer({}, 'The command exited with status 7.', { isHealthOnly: true });
  const { questions, check } = await converse(server, 'first "$SECRET_FILE"', 'second "$SECRET_FILE"');
  expect(questions[1]).toContain('exited with status 7. Try again');
  expect(check).toEqual({ command: 'second "$SECRET_FILE"', secret: 'api', isHealthOnly: true });
});

it.each<[string, Partial<Server>, string]>([
  ['yes', {}, 'Write a curl command with TOKEN'],
  [`curl -H 'X-Key: right' /orders`, {}, 'Write a curl command with TOKEN'],
  [`curl -H 'X-Key: TOKEN' /orders`, { originOf: undefined }, 'Write the whole URL'],
])('runs nothing for the answer %s, and says what to write', async (answer, changes, advice) => {
  const { server, tried } = checkedServer(changes);
  const { questions } = await converse(server, answer);
  expect([tried, questions[1]]).toEqual([[], expect.stringContaining(advice)]);
  expect(questions[1]).not.toContain(API.token);
});

it('asks which secret a command tests if the program has several', async () => {
  const { server, tried } = checkedServer({ secrets: [API, SIGNING] });
  const { check } = await converse(server, 'a "$SECRET"', 'unknown', 'b "$SECRET"', 'signing');
  expect([tried, check?.secret]).toEqual([['b "$SECRET"'], 'signing']);
});

it('mentions curl and JWTs only for a server that may speak HTTP', async () => {
  const other = { ...serverOf(orders, [API], []), otherPorts: [{ port: 389 }] };
  const { questions } = await converse({ ...other, lacksHttp: true }, 'yes', '');
  expect(questions).toEqual([expect.stringContaining('port 389'), expect.stringContaining('$SECRET_FILE')]);
  expect(questions.join()).not.toMatch(/curl|JWT/);
  expect((await converse(other, '')).questions.join()).toMatch(/curl.*JWT/s);
});
