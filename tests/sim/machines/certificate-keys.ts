/** Keys for the certificates of hosts, drawn from the seed. */
import type { AgentState } from '@rollcall/agent';
import { SecretBytes } from '@rollcall/core/keys';
import { createCertificateRequest } from '@rollcall/x509';
import type { Dice } from '../engine/dice.ts';
import { createKeyPair } from '../engine/key-pair.ts';

export function createRequest(dice: Dice, host: string) {
  const { privateKey } = createKeyPair(dice.bytes);
  const pkcs8 = Uint8Array.from(privateKey.export({ format: 'der', type: 'pkcs8' }));
  return { privateKey: new SecretBytes('certificate-private', pkcs8), csr: createCertificateRequest(privateKey, host) };
}

export function certificatePorts(dice: Dice, wanted: { readonly listener: boolean } | undefined) {
  if (wanted === undefined) return {};
  const make = (host: string) => createRequest(dice, host);
  return { makeCertificateRequest: make, ...(wanted.listener ? { makeListenerRequest: make } : {}) };
}

/** In runs with shared tokens, every listener gets a valid certificate. The same durable state maps to the same object. */
export function certified(state: AgentState): AgentState {
  const durable: AgentState['durable'] = certifiedStates.get(state.durable) ?? {
    ...state.durable,
    certificates: new Map([['listener', { current: CERTIFICATE }]]),
  };
  certifiedStates.set(state.durable, durable);
  return { ...state, durable };
}

const certifiedStates = new WeakMap<AgentState['durable'], AgentState['durable']>();

const CERTIFICATE = {
  privateKey: new SecretBytes('certificate-private', new Uint8Array(1)),
  chain: [new Uint8Array(1)],
  notBeforeMs: 0,
  notAfterMs: Number.MAX_SAFE_INTEGER,
  incarnation: null,
};
