import { expect, it } from 'vitest';
import type { Context } from '../../../verb.ts';
import { describeServer } from './propose-front.ts';
import type { ServerPort } from './server-ports.ts';

function describeWith(protocol: ServerPort['protocol'], isOnlyCheck = false) {
  const findings = {
    held: [],
    secrets: [],
    ports: [{ port: 8000, protocol } as ServerPort],
    udpPorts: [],
    isOnlyCheck,
  };
  return describeServer({} as Context, { unit: 'app', paths: [] }, findings);
}

it('offers no front for the second secret of a server, but still accepts an example request to its port', () => {
  expect(describeWith('http')).toMatchObject({ ports: [{ port: 8000 }], otherPorts: [] });
  expect(describeWith('http', true)).toMatchObject({ ports: [], otherPorts: [{ port: 8000 }], lacksHttp: false });
});

it('assumes that a server with TLS may speak HTTP', () => {
  expect([describeWith('tls').lacksHttp, describeWith('other').lacksHttp]).toEqual([false, true]);
});
