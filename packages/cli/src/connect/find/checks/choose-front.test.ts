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
  expect(questions[1]).toMatch(/must be refused without the secret.* answered 404\./);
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
