import type { IssuerProvider } from '../../issuer-provider.ts';
import { text } from '../../settings.ts';

const testUrl = text(
  'must be an https URL, or an http URL with a loopback address, and must not contain a user name or password',
  (value) => {
    const url = URL.parse(value);
    if (url === null || url.username !== '' || url.password !== '') return false;
    return (
      url.protocol === 'https:' ||
      (url.protocol === 'http:' && ['127.0.0.1', '[::1]', 'localhost'].includes(url.hostname))
    );
  },
);

const settings = {
  testUrl: {
    key: 'test_url',
    kind: testUrl,
    about:
      'The URL at which the issuer tests a key that you create and revoke manually. A GET request must return a 2xx status only if the key is valid.',
    example: 'https://api.example.org/v1/account',
    isAlternative: true,
  },
  header: {
    key: 'header',
    kind: text('must be the name of an HTTP header', (name) => /^[A-Za-z][\w-]{0,63}$/.test(name)),
    about:
      'The HTTP header in which the issuer sends the key to `test_url`; by default Authorization, with the prefix Bearer.',
    example: 'X-Api-Key',
    isAlternative: true,
  },
} as const;

export const manual: IssuerProvider<typeof settings> = {
  settings,
  chosenBy: 'testUrl',
  open: async ({ testUrl: url = '', header = 'authorization' }, context) =>
    (await import('./driver.ts')).openManualIssuer(url, header, context),
};
