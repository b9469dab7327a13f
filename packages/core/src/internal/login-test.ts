export * from '../secret-kinds/issued-login/login-test.ts';
