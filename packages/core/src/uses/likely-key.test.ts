import { expect, it } from 'vitest';
import { findLikelyUse } from './likely-key.ts';

it.each([
  [
    'encrypts',
    'FERNET_KEY AIRFLOW__CORE__FERNET_KEY DATA_ENCRYPTION_KEY RAILS_MASTER_KEY API_TOKEN_SALT API_KEY_ENCRYPTION_KEY',
  ],
  ['signs', 'JWT_SECRET JWT_SECRET_KEY SESSION_SECRET REFRESH_TOKEN_SECRET'],
  ['key', 'SECRET_KEY SECRET_KEY_BASE APP_KEY GOSSIP_KEY CLUSTER_KEY'],
  [
    undefined,
    'API_KEY NODE_TOKEN AWS_SECRET_ACCESS_KEY STRIPE_SECRET_KEY OIDC_CLIENT_SECRET DB_PASSWORD SALT_API_PASSWORD',
  ],
])('suggests %s for %s', (likely, variables) => {
  const value = `${'Zx9'.repeat(14)}A=`;
  for (const variable of variables.split(' ')) {
    expect(findLikelyUse('app', variable, value), variable).toBe(likely);
    expect(findLikelyUse(variable.toLowerCase().replaceAll('_', '-'), undefined, value), variable).toBe(likely);
  }
});
