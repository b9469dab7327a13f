import { createCallerAddress } from '@rollcall/protocol/internal/network';
import { describe, expect, it } from 'vitest';
import { dropping, tokenRevision, tokenText } from '../listener/listener.fixture.ts';
import { type CheckView, checkCaller, createServiceTokens } from './check-caller.ts';

const HOST = { 'X-Rollcall-Host': 'web-7', Authorization: 'Bearer rcb_good' };

function checking(changes: Partial<CheckView> = {}) {
  const noted: string[] = [];
  const view: CheckView = {
    header: 'x-node-token',
    tokens: createServiceTokens(dropping(tokenRevision(3, [2, 3], 3), 1)),
    callerAddress: createCallerAddress(['10.0.0.5']),
    allowedHosts: new Set(['*']),
    note: ({ version }, { address, userAgent, declaredHost }) =>
      void noted.push(`${version} ${address} ${userAgent} ${declaredHost}`),
    verifyHost: async (host, authorization) => host === 'web-7' && authorization === HOST.Authorization,
    ...changes,
  };
  const check = async (headers: Readonly<Record<string, string>>, ...more: readonly string[]) => {
    const {
      status,
      headers: sent,
      body,
    } = await checkCaller(view, [...Object.entries(headers).flat(), ...more], 'unix');
    const header = (name: string) => sent[sent.indexOf(name) + 1];
    return { status, version: header('X-Rollcall-Version'), host: header('X-Rollcall-Host'), body };
  };
  return { noted, check };
}

const refused = { status: 401, version: '', host: '', body: '{"error":"node token invalid"}' };

describe('a check', () => {
  it('returns the version of an accepted token, and counts the caller', async () => {
    const { noted, check } = checking();
    const headers = { 'x-node-token': tokenText(2), 'User-Agent': 'cron/1', 'X-Real-IP': '10.0.4.7' };
    const body = '{"secret":"api","version":2,"host":null}';
    expect(await check(headers)).toEqual({ status: 200, version: '2', host: '', body });
    expect(await check({ 'X-Node-Token': tokenText(3), 'X-Forwarded-For': '10.0.4.8, 10.0.0.5' })).toMatchObject({
      status: 200,
      version: '3',
    });
    expect(noted).toEqual(['2 10.0.4.7 cron/1 null', '3 10.0.4.8  null']);
  });

  it('refuses a disabled token like any other, and records its caller', async () => {
    const { noted, check } = checking();
    expect(await check({ 'X-Node-Token': tokenText(1), 'User-Agent': 'cron/1' })).toEqual(refused);
    expect(await check({ 'X-Node-Token': `${tokenText(2)}x` })).toEqual(refused);
    expect(await check({})).toEqual(refused);
    expect(noted).toEqual(['1 unix cron/1 null']);
  });

  it('refuses a request with two credentials of one kind', async () => {
    const { check } = checking();
    const token = { 'X-Node-Token': tokenText(2) };
    expect(await check(token, 'x-node-token', 'another')).toEqual(refused);
    expect(await check(HOST, 'X-ROLLCALL-HOST', 'web-8')).toEqual(refused);
  });

  it('reads the Basic password of one user', async () => {
    const { check } = checking({ header: 'authorization', basicUser: 'ops' });
    const basic = (user: string) => `basic ${btoa(`${user}:${tokenText(2)}`)}`;
    expect(await check({ Authorization: basic('ops') })).toMatchObject({ status: 200, version: '2' });
    for (const Authorization of [basic('dev'), `${basic('ops')}!`, `Bearer ${tokenText(2)}`, tokenText(2)])
      expect(await check({ Authorization })).toEqual(refused);
  });

  it('reads a query parameter if it has one value, and records nothing from the URL', async () => {
    const { check, noted } = checking({ queryParameter: 'key' });
    const url = `/nodes?a=1&key=${tokenText(2)}`;
    expect(await check({ 'X-Original-URI': url })).toMatchObject({ status: 200, version: '2' });
    expect(await check({ 'X-Forwarded-Uri': url })).toMatchObject({ status: 200, version: '2' });
    expect(await check({ 'X-Original-URI': `${url}&key=${tokenText(2)}` })).toEqual(refused);
    expect(await check({ 'X-Original-URI': url, 'X-Forwarded-Uri': '/?key=other' })).toEqual(refused);
    expect(await check({ 'X-Node-Token': tokenText(2) })).toEqual(refused);
    expect(noted).toEqual(['2 unix  null', '2 unix  null']);
  });

  it('reads a token after Bearer', async () => {
    const { check } = checking({ header: 'authorization' });
    expect(await check({ Authorization: `Bearer ${tokenText(2)}` })).toMatchObject({ status: 200, version: '2' });
    expect(await check({ Authorization: `Bearer ${tokenText(1)}` })).toEqual(refused);
    expect(await check({ Authorization: tokenText(2) })).toMatchObject({ status: 200, version: '2' });
    expect(await check({ Authorization: `Basic ${tokenText(2)}` })).toEqual(refused);
    // A shared token does not prove the host id sent with it.
    const claimed = { Authorization: `Bearer ${tokenText(2)}`, 'X-Rollcall-Host': 'web-7' };
    expect(await check(claimed)).toMatchObject({ status: 200, version: '2', host: '' });
    expect(await check(HOST)).toMatchObject({ status: 200, version: '', host: 'web-7' });
  });

  it('returns a host only if the hub has verified it', async () => {
    const { check } = checking();
    expect(await check(HOST)).toMatchObject({ status: 200, version: '', host: 'web-7' });
    expect(await check({ ...HOST, 'X-Node-Token': tokenText(2) })).toMatchObject({ version: '2', host: 'web-7' });
    expect(await check({ ...HOST, 'X-Rollcall-Host': 'web-8' })).toEqual(refused);
    expect(await check({ ...HOST, Authorization: 'Bearer rcb_other' })).toEqual(refused);
    expect(await check({ ...HOST, 'X-Node-Token': 'wrong' })).toEqual(refused);
    expect(await check({ 'X-Rollcall-Host': 'web-7' })).toEqual(refused);
    expect(await check({ 'X-Rollcall-Host': 'web-7', 'X-Node-Token': tokenText(2) })).toMatchObject({ host: '' });
  });

  it.each([
    [[], 401],
    [['web-8'], 401],
    [['web-8', 'web-7'], 200],
    [['*'], 200],
  ])('with the allowed hosts %j, answers a host token alone with %i', async (hosts, status) => {
    for (const header of ['x-node-token', 'authorization']) {
      expect(await checking({ header, allowedHosts: new Set(hosts) }).check(HOST)).toMatchObject({ status });
    }
    const { check } = checking({ allowedHosts: new Set(hosts) });
    expect(await check({ ...HOST, 'X-Node-Token': tokenText(2) })).toMatchObject({ status: 200, host: 'web-7' });
  });

  it('without the hub accepts tokens, and neither accepts nor refuses hosts', async () => {
    const { check } = checking({ verifyHost: () => Promise.reject(new Error('no answer')) });
    expect(await check({ ...HOST, 'X-Node-Token': tokenText(2) })).toMatchObject({
      status: 200,
      version: '2',
      host: '',
    });
    expect(await check(HOST)).toMatchObject({ status: 503, version: '', host: '' });
  });
});

describe('an Authorization header beside a valid token', () => {
  const token = { 'X-Node-Token': tokenText(2) };

  it.each(['Basic dXNlcjpwYXNz', 'Bearer eyJhbGciOi'])('is ignored and never sent to the hub: %s', async (value) => {
    const sent: string[] = [];
    const { check } = checking({
      verifyHost: async (_host, authorization) => {
        sent.push(authorization);
        return false;
      },
    });
    const unrelated = { ...HOST, Authorization: value };
    expect(await check({ ...unrelated, ...token })).toMatchObject({ status: 200, version: '2', host: '' });
    expect(await check(unrelated)).toEqual(refused);
    expect(sent).toEqual([]);
  });

  it.each(['Bearer rcb_wrong', 'Bearer rch_wrong'])('must be valid if it is a host token: %s', async (value) => {
    const { check } = checking();
    expect(await check({ ...HOST, ...token, Authorization: value })).toEqual(refused);
    expect(await check({ ...HOST, ...token })).toMatchObject({ status: 200, host: 'web-7' });
  });
});
