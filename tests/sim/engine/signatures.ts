/**
 * OpenSSL draws a random nonce for each ECDSA signature. A run depends on those bytes, through the size of state files
 * and the jitter of renewals. So the simulator derives the nonce from the key and the message. OpenSSL still verifies.
 */
import crypto, { KeyObject } from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';

const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;

export function useRepeatableSignatures(): void {
  const real = crypto.sign;
  const sign = (algorithm: string | null, data: Uint8Array, key: KeyObject) =>
    key instanceof KeyObject && key.asymmetricKeyType === 'ec' ? signP256(data, key) : real(algorithm, data, key);
  Object.assign(crypto, { sign });
  syncBuiltinESMExports();
}

function signP256(data: Uint8Array, key: KeyObject): Buffer {
  const secret = Buffer.from(key.export({ format: 'jwk' }).d ?? '', 'base64url');
  const nonce = (toInteger(crypto.createHmac('sha256', secret).update(data).digest()) % (ORDER - 1n)) + 1n;
  const point = crypto.createECDH('prime256v1');
  point.setPrivateKey(nonce.toString(16).padStart(64, '0'), 'hex');
  const r = toInteger(point.getPublicKey().subarray(1, 33)) % ORDER;
  const s = (invert(nonce) * (toInteger(crypto.hash('sha256', data, 'buffer')) + r * toInteger(secret))) % ORDER;
  const pair = [...toDer(r), ...toDer(s)];
  return Buffer.from([0x30, pair.length, ...pair]);
}

/** The extended Euclidean algorithm, modulo the order of the curve. */
function invert(value: bigint): bigint {
  let a = value;
  let b = ORDER;
  let x = 1n;
  let y = 0n;
  while (b !== 0n) [a, b, x, y] = [b, a % b, y, x - (a / b) * y];
  return (x + ORDER) % ORDER;
}

function toInteger(bytes: Buffer): bigint {
  return BigInt(`0x${bytes.toString('hex')}`);
}

function toDer(value: bigint): readonly number[] {
  // Leaves room for the sign bit.
  const length = Math.floor(value.toString(2).length / 8) + 1;
  return [0x02, length, ...Buffer.from(value.toString(16).padStart(2 * length, '0'), 'hex')];
}
