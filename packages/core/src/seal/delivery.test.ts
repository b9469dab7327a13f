import { describe, expect, test } from 'vitest';
import { decodeBase64url, encodeBase64url, utf8 } from '../bytes.ts';
import { canonicalJson, type JsonValue } from '../json.ts';
import { SecretBytes } from '../keys/secret-bytes.ts';
import { limits } from '../limits.ts';
import { faultOf, refusalOf } from '../refusal.fixture.ts';
import { seededRandom } from '../testing/seeded-random.ts';
import { type Assignment, encodeAssignment } from './assignment.ts';
import { DELIVERY_INFO, deliveryAad, type Envelope, signedDelivery } from './envelope.ts';
import { generateHostKey, type HostKeyPair, type HostPublicKey } from './host-key.ts';
import { sealBase } from './hpke.ts';
import { createHubKey, createHubRoot, type HubKey } from './hub-key.ts';
import { type DeliveryContext, openDelivery } from './open-delivery.ts';
import { sealDelivery } from './seal-delivery.ts';

const random = seededRandom('delivery');
const root = createHubRoot(random);
const hubKey = createHubKey(random, root, 2);
const hostKey = generateHostKey(random);
const otherHostKey = generateHostKey(random);

function assignmentOf(change: Partial<Assignment> = {}): Assignment {
  const value = { incarnation: 2, keys: { heartbeat: new SecretBytes('host-key', new Uint8Array(32).fill(7)) } };
  return {
    secret: 'master',
    epoch: 1,
    revision: 9,
    accept: [3, 4].map((version) => ({ version, value })),
    send: 4,
    issuedAt: '2026-11-29T12:00:00Z',
    ...change,
  };
}

const context: DeliveryContext = {
  host: 'agent-7',
  hostKeys: [hostKey],
  held: (secret) => (secret === 'master' ? { epoch: 1, revision: 8 } : undefined),
  hubRoot: root.public,
  highestSerial: 2,
};

/** The envelope after it was sent as JSON. */
function wire(envelope: Envelope): Envelope {
  return JSON.parse(JSON.stringify(envelope)) as Envelope;
}

function seal(change: Partial<Parameters<typeof sealDelivery>[0]> = {}): Envelope {
  return wire(
    sealDelivery({ host: 'agent-7', assignment: assignmentOf(), recipient: hostKey.public, hubKey, random, ...change }),
  );
}

const good = seal();

/**
 * An envelope from a faulty hub or from an attacker with the hub key. `outside` changes its fields, `bound` the fields
 * that the encryption covers, `payload` the content.
 */
function forge(
  outside: Partial<Envelope>,
  {
    bound = outside,
    payload = canonicalJson(encodeAssignment(assignmentOf())),
    recipient = hostKey,
    signer = hubKey,
  }: {
    bound?: Partial<Envelope>;
    payload?: string;
    recipient?: HostKeyPair;
    signer?: HubKey;
  } = {},
): Envelope {
  const base = { ...good, recipient: recipient.public.fingerprint };
  const sealed = sealBase({
    recipient: recipient.public,
    info: DELIVERY_INFO,
    aad: deliveryAad({ ...base, ...bound }),
    plaintext: utf8(payload),
    random,
  });
  const envelope = { ...base, ...outside };
  return wire({
    ...envelope,
    enc: encodeBase64url(sealed.enc),
    ct: encodeBase64url(sealed.ct),
    hubKey: signer.record,
    sig: encodeBase64url(signer.sign(signedDelivery(deliveryAad(envelope), sealed.enc, sealed.ct))),
  });
}

const verdict = (envelope: JsonValue, change: Partial<DeliveryContext> = {}) =>
  refusalOf(() => openDelivery(envelope, { ...context, ...change }));

describe('a valid envelope', () => {
  test('gives the assignment, the serial and the recipient key', () => {
    const opened = openDelivery(good, context);
    if (opened.kind !== 'new') throw new Error('not new');
    expect(canonicalJson(encodeAssignment(opened.assignment))).toBe(canonicalJson(encodeAssignment(assignmentOf())));
    expect(opened.hubKeySerial).toBe(2);
    expect(opened.recipient).toBe(hostKey.public.fingerprint);
  });

  test('has the fields of the protocol', () => {
    expect(Object.keys(good)).toEqual([
      'v',
      'host',
      'secret',
      'epoch',
      'revision',
      'send',
      'recipient',
      'enc',
      'ct',
      'hubKey',
      'sig',
    ]);
    expect(good).toMatchObject({ v: 1, host: 'agent-7', secret: 'master', epoch: 1, revision: 9, send: 4 });
  });

  test('is accepted if `forge` builds it unmodified (control)', () => {
    expect(verdict(forge({}))).toBe('accepted');
  });

  test('is accepted with a second host key, unknown fields, or a later hub key', () => {
    expect(verdict(good, { hostKeys: [otherHostKey, hostKey] })).toBe('accepted');
    expect(verdict({ ...good, later: { x: 1 } })).toBe('accepted');
    const later = openDelivery(seal({ hubKey: createHubKey(random, root, 7) }), context);
    expect(later).toMatchObject({ kind: 'new', hubKeySerial: 7 });
  });

  test('can contain the largest possible assignment', () => {
    // A control character takes six bytes in JSON, more than any other character.
    const value = new SecretBytes('token', new Uint8Array(limits.tokenTextMaxCharacters).fill(1));
    const largest = assignmentOf({ secret: 's'.repeat(64), accept: [3, 4].map((version) => ({ version, value })) });
    const opened = openDelivery(seal({ assignment: largest }), context);
    if (opened.kind !== 'new') throw new Error('not new');
    expect(canonicalJson(encodeAssignment(opened.assignment))).toBe(canonicalJson(encodeAssignment(largest)));
  });

  test('is accepted by a host without an assignment', () => {
    expect(verdict(good, { held: () => undefined })).toBe('accepted');
  });
});

describe('each of the seven checks has its own code', () => {
  const otherRoot = createHubRoot(random);
  const table: readonly [string, string, () => string][] = [
    ['1 schema', 'delivery_malformed', () => verdict({ ...good, v: 2 })],
    [
      '1 size',
      'delivery_malformed',
      () => verdict({ ...good, ct: 'A'.repeat(Math.ceil((limits.envelopeMaxBytes * 4) / 3) + 2) }),
    ],
    ['2 host', 'delivery_other_host', () => verdict(seal({ host: 'agent-8' }))],
    ['2 host with different case', 'delivery_other_host', () => verdict(seal({ host: 'Agent-7' }))],
    ['3 recipient', 'delivery_unknown_recipient', () => verdict(seal({ recipient: otherHostKey.public }))],
    ['3 recipient, without any key', 'delivery_unknown_recipient', () => verdict(good, { hostKeys: [] })],
    ['4 older revision', 'delivery_replayed', () => verdict(good, { held: () => ({ epoch: 1, revision: 10 }) })],
    [
      '4 older epoch with a later revision',
      'delivery_replayed',
      () => verdict(good, { held: () => ({ epoch: 2, revision: 1 }) }),
    ],
    [
      '5 hub key of another root',
      'delivery_unknown_hub_key',
      () => verdict(seal({ hubKey: createHubKey(random, otherRoot, 2) })),
    ],
    ['5 older hub key', 'delivery_unknown_hub_key', () => verdict(seal({ hubKey: createHubKey(random, root, 1) }))],
    ['5 another pinned root', 'delivery_unknown_hub_key', () => verdict(good, { hubRoot: otherRoot.public })],
    ['5 signature', 'delivery_bad_signature', () => verdict({ ...good, sig: seal().sig })],
    [
      '5 signature by another hub key',
      'delivery_bad_signature',
      () => verdict({ ...good, hubKey: createHubKey(random, root, 3).record }),
    ],
    [
      '6 encrypted to another key',
      'delivery_unopenable',
      () => verdict(forge({ recipient: hostKey.public.fingerprint }, { recipient: otherHostKey })),
    ],
    ['7 no payload', 'delivery_contradicts', () => verdict(forge({}, { payload: 'x' }))],
    [
      '7 a duplicate key in the payload',
      'delivery_contradicts',
      () =>
        verdict(forge({}, { payload: canonicalJson(encodeAssignment(assignmentOf())).replace('{', '{"revision":9,') })),
    ],
    ['7 another secret', 'delivery_contradicts', () => verdict(forge({ secret: 'other' }))],
    ['7 another epoch', 'delivery_contradicts', () => verdict(forge({ epoch: 2 }))],
    ['7 another revision', 'delivery_contradicts', () => verdict(forge({ revision: 10 }))],
    ['7 another version to send', 'delivery_contradicts', () => verdict(forge({ send: 3 }))],
  ];

  test.each(table)('%s: %s', (_, code, act) => {
    expect(act()).toBe(code);
    expect(verdict(good)).toBe('accepted');
  });

  test('the first check that fails determines the error code', () => {
    const everythingWrong = {
      ...good,
      host: 'agent-8',
      recipient: '00'.repeat(32),
      revision: 1,
      sig: encodeBase64url(new Uint8Array(64)),
    };
    expect(verdict({ ...everythingWrong, v: 2 })).toBe('delivery_malformed');
    expect(verdict(everythingWrong)).toBe('delivery_other_host');
    expect(verdict({ ...everythingWrong, host: 'agent-7' })).toBe('delivery_unknown_recipient');
    expect(verdict({ ...everythingWrong, host: 'agent-7', recipient: good.recipient })).toBe('delivery_replayed');
    const badKeyAndSignature = { ...good, hubKey: createHubKey(random, otherRoot, 2).record, sig: everythingWrong.sig };
    expect(verdict(badKeyAndSignature)).toBe('delivery_unknown_hub_key');
    expect(verdict({ ...good, sig: everythingWrong.sig })).toBe('delivery_bad_signature');
  });
});

describe('a delivery is new only if its epoch and revision are later than the current ones', () => {
  test.each<[string, { epoch: number; revision: number } | undefined, string]>([
    ['no assignment', undefined, 'new'],
    ['the previous revision', { epoch: 1, revision: 8 }, 'new'],
    ['an earlier epoch at a later revision', { epoch: 0, revision: 99 }, 'new'],
    ['the same revision', { epoch: 1, revision: 9 }, 'held'],
    ['the next revision', { epoch: 1, revision: 10 }, 'delivery_replayed'],
    ['a later epoch', { epoch: 2, revision: 1 }, 'delivery_replayed'],
  ])('%s', (_, held, expected) => {
    const outcome = () => openDelivery(good, { ...context, held: () => held });
    if (expected === 'delivery_replayed') expect(refusalOf(outcome)).toBe(expected);
    else expect(outcome().kind).toBe(expected);
  });

  test('compares with the assignment of the same secret', () => {
    const asked: string[] = [];
    openDelivery(good, { ...context, held: (secret) => void asked.push(secret) });
    expect(asked).toEqual(['master']);
  });
});

describe('every field', () => {
  /** Changes one bit of a number or text. */
  function flipBit(value: JsonValue): JsonValue {
    if (typeof value === 'number') return value ^ 1;
    if (typeof value !== 'string') throw new Error('neither number nor text');
    const bytes = /^[0-9a-f]{64}$/.test(value) ? undefined : decodeBase64url(value);
    if (bytes !== undefined && bytes.length >= 32) {
      bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] as number) ^ 1;
      return encodeBase64url(bytes);
    }
    const last = value.charCodeAt(value.length - 1) ^ 1;
    return value.slice(0, -1) + String.fromCharCode(last);
  }

  const fields = [
    ...Object.keys(good).filter((name) => name !== 'hubKey'),
    ...Object.keys(good.hubKey).map((name) => `hubKey.${name}`),
  ];

  test.each(fields)('%s: a changed, missing or wrongly typed value is refused', (field) => {
    const [outer = '', inner] = field.split('.');
    const change = (replace: (value: JsonValue) => JsonValue | undefined): JsonValue => {
      const copy = structuredClone(good) as unknown as Record<string, JsonValue> & {
        hubKey: Record<string, JsonValue>;
      };
      const target: Record<string, JsonValue> = inner === undefined ? copy : copy.hubKey;
      const name = inner ?? outer;
      const changed = replace(target[name] as JsonValue);
      if (changed === undefined) delete target[name];
      else target[name] = changed;
      return copy as JsonValue;
    };
    const held = { held: () => undefined };
    expect(
      verdict(
        change((value) => value),
        held,
      ),
    ).toBe('accepted');
    expect(verdict(change(flipBit), held)).toMatch(/^delivery_/);
    expect(
      verdict(
        change(() => undefined),
        held,
      ),
    ).toBe('delivery_malformed');
    expect(
      verdict(
        change(() => null),
        held,
      ),
    ).toBe('delivery_malformed');
    expect(
      verdict(
        change((value) => [value]),
        held,
      ),
    ).toBe('delivery_malformed');
  });

  test.each<[JsonValue, string]>([
    ['envelope', 'envelope'],
    [{ ...good, v: 2 }, 'v'],
    [{ ...good, v: '1' }, 'v'],
    [{ ...good, host: '' }, 'malformed_host_id'],
    [{ ...good, secret: '' }, 'malformed_secret_name'],
    [{ ...good, epoch: 0 }, 'epoch'],
    [{ ...good, revision: 0 }, 'revision'],
    [{ ...good, send: 0 }, 'send'],
    [{ ...good, recipient: 7 }, 'recipient'],
    [{ ...good, recipient: good.recipient.slice(2) }, 'fingerprint'],
    [{ ...good, recipient: good.recipient.toUpperCase() }, 'fingerprint'],
    [{ ...good, enc: good.enc.slice(2) }, 'enc'],
    [{ ...good, ct: '' }, 'ct'],
    [{ ...good, hubKey: 'key' }, 'hubKey'],
    [{ ...good, sig: good.sig.slice(2) }, 'sig'],
  ])('a malformed one is named in the error: %#', (json, what) => {
    expect(faultOf(() => openDelivery(json, context))).toBe(what);
    expect(verdict(json)).toBe('delivery_malformed');
  });

  test('a removal of a token must be consistent in envelope and payload', () => {
    const drop = assignmentOf({ secret: 'fleet', accept: [], send: 0 });
    const opened = openDelivery(seal({ assignment: drop }), context);
    expect(opened).toMatchObject({ kind: 'new', assignment: { secret: 'fleet', accept: [], send: 0 } });
    expect(refusalOf(() => seal({ assignment: assignmentOf({ accept: [], send: 0 }) }))).toBe('malformed_json');
    expect(refusalOf(() => seal({ assignment: { ...drop, send: 4 } }))).toBe('malformed_json');
    const value = new SecretBytes('token', new Uint8Array(32).fill(65));
    const token = assignmentOf({ secret: 'fleet', accept: [{ version: 4, value }] });
    const payloads = [
      encodeAssignment(token),
      { ...encodeAssignment(token), send: 0 },
      { ...encodeAssignment(drop), send: 4 },
    ];
    for (const payload of payloads) {
      const outside = { secret: 'fleet', send: 0 };
      expect(verdict(forge(outside, { payload: canonicalJson(payload) }))).toBe('delivery_contradicts');
    }
    expect(verdict(forge({ secret: 'fleet', send: 0 }, { payload: canonicalJson(encodeAssignment(drop)) }))).toBe(
      'accepted',
    );
  });

  test('one that contradicts the payload is named in the error', () => {
    const faultIn = (outside: Partial<Envelope>) => faultOf(() => openDelivery(forge(outside), context));
    expect(faultIn({ secret: 'other' })).toBe('secret');
    expect(faultIn({ epoch: 2 })).toBe('epoch');
    expect(faultIn({ revision: 10 })).toBe('revision');
    expect(faultIn({ send: 3 })).toBe('send');
  });

  test('a change of any bit of enc, ct or sig is refused', () => {
    for (const field of ['enc', 'ct', 'sig'] as const) {
      const bytes = decodeBase64url(good[field]) as Uint8Array;
      for (let bit = 0; bit < Math.min(bytes.length * 8, 512); bit += 7) {
        const flipped = new Uint8Array(bytes);
        flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7));
        expect(verdict({ ...good, [field]: encodeBase64url(flipped) })).toBe('delivery_bad_signature');
      }
    }
  });
});

describe('an envelope cannot be changed, not even with the hub key', () => {
  test.each<[string, Partial<Envelope>, Partial<Assignment>, Partial<DeliveryContext>]>([
    ['for agent-8, sent to agent-7', { host: 'agent-8' }, {}, {}],
    ['version 3, sent as 4', { send: 3 }, { send: 3 }, {}],
    ['epoch 1, sent as 2', { epoch: 1 }, {}, {}],
    ['revision 8, sent as 9', { revision: 8 }, { revision: 8 }, {}],
    ['for another secret', { secret: 'other' }, {}, {}],
    ['for another key of the host', { recipient: otherHostKey.public.fingerprint }, {}, {}],
  ])('%s', (_, bound, inside) => {
    const payload = canonicalJson(encodeAssignment(assignmentOf(inside)));
    const outside = bound.epoch === 1 ? { epoch: 2 } : {};
    expect(verdict(forge(outside, { bound, payload }))).toBe('delivery_unopenable');
    // Sent with the fields that it was encrypted for, the same envelope is accepted.
    if (bound.secret === undefined && bound.recipient === undefined) {
      const own = { host: bound.host ?? 'agent-7', held: () => undefined };
      expect(verdict(forge(bound, { bound, payload }), own)).toBe('accepted');
    }
  });
});

describe('keys for another purpose', () => {
  test('an Ed25519 key cannot encrypt, and an X25519 key cannot sign', () => {
    const input = { host: 'agent-7', assignment: assignmentOf(), random };
    // @ts-expect-error a hub key cannot be the recipient
    expect(() => sealDelivery({ ...input, recipient: hubKey, hubKey })).toThrow(TypeError);
    // @ts-expect-error nor can its public bytes
    expect(() => sealDelivery({ ...input, recipient: hubKey.public, hubKey })).toThrow(TypeError);
    // @ts-expect-error a host key does not sign
    expect(() => sealDelivery({ ...input, recipient: hostKey.public, hubKey: hostKey })).toThrow(TypeError);
    // The compiler accepts an object with the same members.
    const lookalike = Object.assign({}, hubKey, { sign: (message: Uint8Array) => hubKey.sign(message) });
    expect(() => sealDelivery({ ...input, recipient: hostKey.public, hubKey: lookalike })).toThrow(TypeError);
    const { suite, bytes, fingerprint } = hostKey.public;
    const recipient = { suite, bytes, fingerprint } as HostPublicKey;
    expect(() => sealDelivery({ ...input, recipient, hubKey })).toThrow(TypeError);
    expect(verdict(wire(sealDelivery({ ...input, recipient: hostKey.public, hubKey })))).toBe('accepted');
  });

  test('a delivery needs a host id', () => {
    expect(refusalOf(() => seal({ host: '' }))).toBe('malformed_host_id');
  });
});
