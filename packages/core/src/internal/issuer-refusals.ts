export * from '../secret-kinds/issued-login/refusals.ts';
