/** The arm64 package, on Debian 13 with its own kernel. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ALL_SERVED, Fleet } from './fleet.ts';
import { canBootGuests } from './guest.ts';

// Skipped without root and the packages for virtual machines.
describe.skipIf(!canBootGuests)('a host with arm64 and Linux 6.12', () => {
  let fleet: Fleet;

  beforeAll(async () => {
    fleet = new Fleet();
    await fleet.start({ suite: 'trixie', architecture: 'arm64' });
  });
  afterAll(() => fleet.stop());

  it('joins, and rotates the token of nginx behind a front without a failed request', async ({ onTestFailed }) => {
    onTestFailed(() => fleet.printLogs());
    const previous = fleet.token;
    expect(await fleet.guest.run('uname -rm')).toMatch(/^6\.12\..* aarch64$/);
    // The other packages of this guest are only unpacked, so dpkg does not know them.
    await fleet.guest.run('tar -xf /dev/vdb; dpkg --force-depends -i rollcall_*.deb');
    await fleet.addHost();
    await fleet.joinAndConnect();
    await fleet.guest.run('systemctl is-active rollcall-front-nginx');
    expect(await fleet.rotate()).toEqual(ALL_SERVED);
    expect(fleet.token).not.toBe(previous);
    expect(await fleet.call(80, previous)).toEqual(['401', '401']);
  });
});
