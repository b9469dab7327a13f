import { utf8 } from '@rollcall/core/bytes';
import { isRollcallError, RollcallError } from '@rollcall/core/errors';
import { encodeHubRootFile } from '@rollcall/core/keys';
import type { Log } from '@rollcall/core/ports';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { host, hubRoot, hubs, joining, spki, trustDomain } from '../fleet.fixture.ts';
import { parseHubAddress, readGiven, tolerateAbsent } from './read-given.ts';

const token = joining();
const rootFile = encodeHubRootFile({ trustDomain, root: hubRoot.public, spki: [spki], hubs });

function files(contents: Readonly<Record<string, string | Uint8Array>>) {
  return async (path: string) => {
    const content = contents[path];
    if (content === undefined) throw new RollcallError('file_unreadable', { file: path, cause: 'ENOENT' });
    return typeof content === 'string' ? utf8(content) : content;
  };
}

describe('readGiven', () => {
  it.each([
    ['', ''],
    ['', '\n'],
    ['', '\r\n'],
    ['', '  \n\n'],
    ['  ', ' \t\n\n'],
  ])('accepts a token between %j and %j', async (start, end) => {
    const { given } = await readGiven({ join: '-' }, files({ '-': `${start}${token.text}${end}` }));
    expect(given.joining?.digest).toBe(token.digest);
    expect(given.joining?.token.hosts).toBe(host);
  });

  it('rejects a token with text before it without printing it', async () => {
    const error = await readGiven({ join: '/t' }, files({ '/t': `token: ${token.text}` })).catch(
      (thrown: unknown) => thrown,
    );
    expect(error).toMatchObject({ code: 'malformed_file', details: { file: '/t' } });
    expect(JSON.stringify(error) + String((error as Error).stack)).not.toContain(token.text.slice(0, 20));
  });

  it('reads the options for starting from a master key', async () => {
    const flags = { hub: ['https://hub.example:7443'], host, hubRootFile: '/r', masterFile: '/m', incarnation: 3 };
    const { given, absent } = await readGiven(flags, files({ '/r': rootFile, '/m': `${'m'.repeat(40)}\n` }));
    expect(given).toMatchObject({ host, hubs: flags.hub, incarnation: 3, hubRoot: { trustDomain } });
    expect(given.master?.length).toBe(40);
    expect(absent).toEqual([]);
  });

  it('returns missing files instead of throwing', async () => {
    const { given, absent } = await readGiven({ join: '/t', masterFile: '/m' }, files({}));
    expect(given).toEqual({});
    expect(absent.map(({ details }) => details['file'])).toEqual(['/t', '/m']);
  });

  it('warns about a missing master key after a join, but not about the join token', async () => {
    const read = await readGiven({ join: '/t', masterFile: '/m' }, files({}));
    const warned: unknown[] = [];
    const log = { warn: (_text: string, fields: unknown) => warned.push(fields) } as unknown as Log;
    tolerateAbsent(read, true, log);
    expect(warned).toMatchObject([{ file: '/m' }]);
    expect(() => tolerateAbsent(read, false, log)).toThrow(expect.objectContaining({ code: 'file_unreadable' }));
  });

  it.each<readonly [string, Parameters<typeof readGiven>[0], Parameters<typeof files>[0], string]>([
    ['a truncated token', { join: '/t' }, { '/t': token.text.slice(0, -3) }, 'malformed_token'],
    ['an empty token', { join: '/t' }, { '/t': '' }, 'malformed_file'],
    ['a short master key', { masterFile: '/m' }, { '/m': 'short' }, 'weak_secret'],
    ['an invalid hub-root file', { hubRootFile: '/r' }, { '/r': '{}' }, 'malformed_file'],
    ['an invalid host id', { host: 'a b' }, {}, 'malformed_host_id'],
    ['an incarnation of zero', { incarnation: 0 }, {}, 'usage'],
    ['a hub address without HTTPS', { hub: ['http://hub.example'] }, {}, 'malformed_hub_address'],
  ])('rejects %s', async (_what, flags, contents, code) => {
    await expect(readGiven(flags, files(contents))).rejects.toMatchObject({ code });
  });

  it('rejects a file that exists but is unreadable', async () => {
    const unreadable = async () => {
      throw new RollcallError('file_unreadable', { file: '/t', cause: 'EACCES' });
    };
    await expect(readGiven({ join: '/t' }, unreadable)).rejects.toMatchObject({ code: 'file_unreadable' });
  });

  it('throws only RollcallError for arbitrary bytes', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.uint8Array({ maxLength: 80 }),
        fc.constantFrom('join', 'masterFile', 'hubRootFile'),
        async (bytes, flag) => {
          await readGiven({ [flag]: '/f' }, files({ '/f': bytes })).catch((error: unknown) =>
            expect(isRollcallError(error)).toBe(true),
          );
        },
      ),
    );
  });
});

describe('a hub address', () => {
  it.each(['https://hub.example', 'https://hub.example:7443', 'https://[::1]:7443', 'https://10.0.0.1/fleet'])(
    'may be %s',
    (text) => {
      expect(parseHubAddress(text)).toBe(text);
    },
  );

  it.each([
    '',
    'hub.example',
    'http://hub.example',
    'https://user:pw@hub.example',
    'https://hub.example?x',
    'https://hub.example#x',
    `https://${'x'.repeat(300)}`,
  ])('may not be %s', (text) => {
    expect(() => parseHubAddress(text)).toThrow(expect.objectContaining({ code: 'malformed_hub_address' }));
  });
});
