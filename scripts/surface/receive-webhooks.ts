/** A receiver that checks signatures as the guide describes. */
import { createHmac, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface WebhookEvent {
  readonly type?: string;
  readonly data?: { readonly secret?: string; readonly trustDomain?: string };
}

export interface Receiver {
  readonly url: string;
  readonly secret: string;
  /** Only those with a valid signature. */
  readonly events: readonly WebhookEvent[];
  readonly close: () => void;
}

export async function receiveWebhooks(): Promise<Receiver> {
  const key = randomBytes(32);
  const events: WebhookEvent[] = [];
  const server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    const header = (name: string): string => String(request.headers[`webhook-${name}`]);
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const body = Buffer.concat(chunks).toString();
      const mac = createHmac('sha256', key)
        .update(`${header('id')}.${header('timestamp')}.${body}`)
        .digest('base64');
      const isSigned = header('signature').split(' ').includes(`v1,${mac}`);
      if (isSigned) events.push(JSON.parse(body));
      response.writeHead(isSigned ? 204 : 401).end();
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return { url, secret: key.toString('base64'), events, close: () => server.close().closeAllConnections() };
}
