export * from '../secret-kinds/issued-login/unknown-credentials.ts';
