/** The names of database products, by the kind of their issuer. */
export const databases: ReadonlyMap<string | undefined, string> = new Map([
  ['postgres', 'PostgreSQL'],
  ['mysql', 'MySQL'],
  ['redis', 'Redis'],
]);
