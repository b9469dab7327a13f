import { expect, it } from 'vitest';
import { formatRestart, subjectOfCause } from '../wording/subjects.ts';
import { expandWord } from './syntax.ts';
import { restrictUserProperties } from './user-properties.ts';
import { formatUserUnit, parseUserUnit } from './user-unit.ts';

const sam = { name: 'sam', uid: 1_000, gid: 1_000, home: '/home/sam' };
const GROUP = '/user.slice/user-1000.slice/user@1000.service/app.slice/api.service';

it('names a user unit by its user and its service, and by the id of a user whose name does not fit', () => {
  expect(parseUserUnit(formatUserUnit(sam, 'api@1.service') ?? '')).toEqual({ user: 'sam', name: 'api@1.service' });
  expect(formatUserUnit({ ...sam, name: String.raw`CORP\sam` }, 'api.service')).toBe('user:1000:api.service');
  for (const name of ['../a.service', '-a.service', 'a b.service', `${'a'.repeat(200)}.service`])
    expect(formatUserUnit(sam, name)).toBeUndefined();
  for (const unit of ['user@1000.service', 'user:api.service', 'api.service'])
    expect(parseUserUnit(unit)).toBeUndefined();
});

it("expands the specifiers of a user unit with its user's directories", () => {
  const expand = (owner?: typeof sam): string[] =>
    expandWord('%E/%N', '', owner ? 'user:sam:api.service' : 'api.service', new Map(), owner);
  expect([expand(sam), expand()]).toEqual([['/home/sam/.config/api'], ['/etc/api']]);
});

it("advises the restart of a user unit through its user's systemd", () => {
  const finding = { code: 'edit_pending', place: 'user:sam:api.service (its unit file, since 10:00)' };
  expect(subjectOfCause(finding).unit).toBe('user:sam:api.service');
  expect(formatRestart(finding)).toBe(
    'systemctl --user -M sam@ daemon-reload && systemctl --user -M sam@ restart api.service',
  );
});

it("keeps the usual properties that a user's systemd shows", () => {
  const shown = { ActiveState: 'active', ControlGroup: GROUP, ExecMainStatus: '1', InvocationID: 'a'.repeat(32) };
  expect(restrictUserProperties({ ...shown, Id: 'api.service' }, sam, 'alias.service')).toEqual({
    ...shown,
    Id: 'user:sam:api.service',
    User: '1000',
  });
});

it.each([
  { User: 'root', Group: 'shadow', SupplementaryGroups: 'disk' },
  { ContainerPID: '1', ExecMainStatus: 'x'.repeat(500), InvocationID: '+' },
  { Id: '../../ssh.service' },
  { ControlGroup: '/system.slice/api.service' },
  { ControlGroup: GROUP.replaceAll('1000', '1001') },
  { ControlGroup: `${GROUP}/../../../../../system.slice/api.service` },
])("ignores %j from a user's systemd", (shown) => {
  expect(restrictUserProperties(shown, sam, 'api.service')).toEqual({ Id: 'user:sam:api.service', User: '1000' });
});
