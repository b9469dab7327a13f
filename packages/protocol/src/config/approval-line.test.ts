import { expect, it } from 'vitest';
import { readAgentConfig } from './agent-config.ts';
import { withApproval } from './approval-line.ts';

const PLAIN = 'token_files:\n  - {name: app, path: /etc/app.env, secret: fleet, in_place: true}\n';
const approval = { places: [{ name: 'TOKEN', between: '= ' }], skipped: ['mkdir -p'] };
const read = (text: string) =>
  readAgentConfig(undefined, {}, {}, [{ file: 'app.yaml', text }]).tokenFiles?.[0]?.approval;

it('reads the last approval of a drop-in, and never takes a damaged one for none', () => {
  const text = withApproval(withApproval(PLAIN, { places: [], skipped: [] }), approval);
  expect([read(PLAIN), read(text), read(text.replaceAll('\n', '\r\n'))]).toEqual([undefined, approval, approval]);
  expect(() => read(text.slice(0, -5))).toThrow(expect.objectContaining({ code: 'config_invalid' }));
});
