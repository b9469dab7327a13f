/** Notices a secret that is probably a key, so that nobody rotates it like a token by mistake. */

/** `key`: it may do either. */
export const likelyUses = ['encrypts', 'signs', 'key'] as const;
export type LikelyUse = (typeof likelyUses)[number];

/** Credentials for other systems, such as AWS_SECRET_KEY. Names are compared as `_WORD_WORD_`. */
const SENT =
  /_(?:API_?|ACCESS_|LICENSE_|PUBLIC_|PUBLISHABLE_)KEY_$|_CLIENT_SECRET_$|_(?:TOKEN|ID|URL)_$|_(?:AWS|S3|MINIO|STRIPE|\w*CAPTCHA|TURNSTILE)_SECRET_/;

const byName: readonly (readonly [RegExp, LikelyUse])[] = [
  [/_(?:GOSSIP|SERF)_(?:\w+_)?(?:KEY|ENCRYPT)_/, 'key'],
  [
    /_(?:FERNET|(?:EN|DE)CRYPT(?:ION)?(?:KEY)?|KEK|DEK)_|_(?:PEPPER|SALT)S?_$|_(?:ENC|AES|CIPHER|CRYPTO?|DATA)_(?:KEY|SECRET)S?_|_(?:RAILS|LOCKBOX)_MASTER_KEY_/,
    'encrypts',
  ],
  [/_(?:JWT|SESSION|COOKIE|CSRF|HMAC|SIGN|SIGNING|SIGNATURE|NEXTAUTH|TOKEN)_(?:\w+_)?(?:KEY|SECRET)S?_/, 'signs'],
  [/_SECRET_KEYS?_|_KEY_BASE_|_APP_KEYS?_/, 'key'],
];

/** 16 or 32 bytes in padded base64, as ciphers take them. */
const RAW_KEY = /^(?:[\w+/-]{22}==|[\w+/-]{43}=)$/;

export function findLikelyUse(secret: string, variable: string | undefined, value: string): LikelyUse | undefined {
  if (/^[sr]k_(?:live|test)_/.test(value)) return undefined;
  const names = [variable ?? '', secret].map((name) => `_${name.toUpperCase().replaceAll('-', '_')}_`);
  for (const name of names) {
    if (SENT.test(name)) return undefined;
    const found = byName.find(([pattern]) => pattern.test(name));
    if (found !== undefined) return found[1];
  }
  if (value.startsWith('whsec_')) return 'signs';
  const isRawKey = RAW_KEY.test(value) && names.some((name) => /_KEYS?_$/.test(name));
  return isRawKey || /^(?:base64:|django-insecure-)/.test(value) ? 'key' : undefined;
}
