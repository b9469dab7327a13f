import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { createTestTls } from '../http/fleet-tls.fixture.ts';
import { codeOf, createTestHub } from '../hub.fixture.ts';
import { createTestDashboard } from './dashboard.fixture.ts';
import { loadDashboard, reloadDashboardTls } from './load-dashboard.ts';

it('serves the operator’s certificate, and replaces it only with a usable one', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'rc-dashboard-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const config = { dashboardCertFile: join(dir, 'crt'), dashboardKeyFile: join(dir, 'key') };
  const first = createTestTls();
  const second = createTestTls();
  const hub = await createTestHub();
  writeFileSync(config.dashboardCertFile, first.certificate);
  writeFileSync(config.dashboardKeyFile, first.key, { mode: 0o600 });
  const app = createTestDashboard(hub, await loadDashboard(config, hub.log));
  onTestFinished(() => app.close());
  const { port } = new URL(await app.listen({ host: '127.0.0.1', port: 0 }));
  const expectServed = async (pem: string) => {
    reloadDashboardTls(app, config, hub.log);
    const socket = connect({ host: '127.0.0.1', port: Number(port), rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    expect(socket.getPeerCertificate().fingerprint256).toBe(new X509Certificate(pem).fingerprint256);
    socket.destroy();
  };

  writeFileSync(config.dashboardCertFile, second.certificate);
  expect(await codeOf(loadDashboard(config, hub.log))).toBe('config_invalid');
  await expectServed(first.certificate);
  writeFileSync(config.dashboardKeyFile, second.key);
  await expectServed(second.certificate);
});
