import { expect, it } from 'vitest';
import { fillIn, templatesOf } from '../legacy/wording.ts';

it('names the service and its command for an obstacle of a Compose service', () => {
  const explain = (problem: string) => {
    const row = { code: 'token_file_outdated', names: ['web-1'], problem, place: 'compose:shop/web: it has /upload' };
    return templatesOf(row).map((template) => fillIn(template, row, 'api', 0));
  };
  expect(explain('compose_differs')).toEqual([
    expect.stringMatching(/^The files or the image .* \(compose_differs: compose:shop\/web: it has \/upload\)\.$/),
    expect.stringContaining('`docker compose up -d --force-recreate web`'),
  ]);
  expect(explain('compose_data_at_risk')[1]).toContain(
    '`rollcall service connect compose:shop/web --discard-container-data`',
  );
});
