/** Lets an operator with an outdated hub-root file connect after the hub's TLS key was rotated. */
import { encodeBase64url } from '@rollcall/core/bytes';
import { isRollcallError } from '@rollcall/core/errors';
import * as decode from '@rollcall/core/internal/decode';
import { parseJson } from '@rollcall/core/json';
import type { HubRootFile } from '@rollcall/core/keys';
import { limits } from '@rollcall/core/limits';
import { readTlsKeys, verifyStatement } from '@rollcall/core/seal';
import { routes } from '@rollcall/protocol';
import type { Io, SendRequest } from '../ports.ts';

const OUTDATED =
  'note: your hub-root file still trusts the hub’s old keys; replace it with the output of `rollcall hub status --json | jq .hubRoot`';

/** Repeating a request is safe here, because nothing was sent to the untrusted server. */
export function followKeyRotation(
  io: Io,
  trust: () => Promise<HubRootFile>,
  note: (line: string) => void,
): SendRequest {
  let learned: readonly Uint8Array[] | undefined;
  return async (request) => {
    const { to } = request;
    if (to.kind === 'socket') return io.send(request);
    const send = () => io.send({ ...request, to: { ...to, spki: learned ?? to.spki } });
    try {
      return await send();
    } catch (error) {
      if (!isRollcallError(error, 'hub_untrusted')) throw error;
      const file = await trust();
      learned = await Promise.any(file.hubs.map((url) => fetchNewerKeys(io, new URL(url), file))).catch(
        () => undefined,
      );
      if (learned === undefined) throw error;
      note(OUTDATED);
      return send();
    }
  };
}

/** Asks at the address for hosts, because the operator listener has no public routes. */
async function fetchNewerKeys(io: Io, url: URL, { root, serial = 1 }: HubRootFile) {
  const deadline = new AbortController();
  const cancel = io.clock.after(limits.connectTimeoutMs, () => deadline.abort());
  const { body } = await io
    .send({
      to: { kind: 'tls', host: url.hostname.replace(/^\[|\]$/g, ''), port: Number(url.port || 443), spki: 'anyone' },
      method: routes.time.method,
      path: routes.time.path,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ nonce: encodeBase64url(io.random(16)) }),
      maxBytes: limits.responseMaxBytes,
      signal: deadline.signal,
    })
    .finally(cancel);
  const statements = decode.field('statements', decode.anyList(limits.statementsPerAnswer))(parseJson(body), 'answer');
  const found = statements
    .map((json) => verifyStatement(json, { hubRoot: root, highestSerial: serial + 1 }))
    .find(({ kind }) => kind === 'tls-spki');
  return found === undefined ? undefined : readTlsKeys(found.body);
}
