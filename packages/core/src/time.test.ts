import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { refusalOf } from './refusal.fixture.ts';
import { encodeTime, parseDuration, parseInstant, parseTime } from './time.ts';

const NOW_MS = Date.UTC(2026, 10, 29, 12);

describe('parseDuration', () => {
  it.each([
    ['0s', 0],
    ['250ms', 250],
    ['90s', 90_000],
    ['10m', 600_000],
    ['24h', 86_400_000],
    ['7d', 604_800_000],
    ['1w', 604_800_000],
    ['1h30m', 5_400_000],
    ['1h 30min', 5_400_000],
    ['1.5h', 5_400_000],
    ['1.1s', 1_100],
    ['1h05m0s', 3_900_000],
    ['30 Days', 2_592_000_000],
    ['1 HOUR', 3_600_000],
    ['P30D', 2_592_000_000],
    ['P1W', 604_800_000],
    ['P1DT1H30M', 91_800_000],
    ['PT0.5S', 500],
    [' 2 days ', 172_800_000],
  ])('reads %s', (text, ms) => {
    expect(parseDuration(text)).toBe(ms);
  });

  it.each([
    '',
    's',
    '10',
    '-1s',
    '+1s',
    '1,5h',
    '1h30',
    '1m30m',
    '30m1h',
    '0.5ms',
    '1S',
    '1M',
    '1 month',
    'P1M',
    'P1Y',
    'P',
    'P1DT',
    'P1H',
    '99999999999999d',
    '٣s',
    '1e3s',
  ])('refuses %j', (text) => {
    expect(refusalOf(() => parseDuration(text))).toBe('malformed_time');
  });

  it('multiplies the number by its unit', () => {
    fc.assert(
      fc.property(
        fc.nat(100_000),
        fc.constantFrom(['ms', 1], ['s', 1_000], ['m', 60_000], ['h', 3_600_000], ['d', 86_400_000]),
        (n, unit) => {
          expect(parseDuration(`${n}${unit[0]}`)).toBe(n * Number(unit[1]));
        },
      ),
    );
  });
});

describe('parseInstant', () => {
  it.each([
    ['2026-11-29T12:00:00Z', NOW_MS],
    ['2026-11-29t12:00:00z', NOW_MS],
    ['2026-11-29T13:30:00+01:30', NOW_MS],
    ['2026-11-29T04:00:00-08:00', NOW_MS],
    ['2026-11-29T12:00:00-00:00', NOW_MS],
    ['2026-11-29T12:00:00.5Z', NOW_MS + 500],
    ['2026-11-29T12:00:00.123999999Z', NOW_MS + 123],
    ['2024-02-29T00:00:00Z', Date.UTC(2024, 1, 29)],
    ['0000-01-01T00:00:00Z', Date.parse('0000-01-01T00:00:00Z')],
  ])('reads %s', (text, atMs) => {
    expect(parseInstant(text)).toBe(atMs);
  });

  it.each([
    '',
    'now',
    'latest',
    '2026-11-29',
    '2026-11-29T12:00:00',
    '2026-11-29 12:00:00Z',
    '2026-11-29T12:00Z',
    '2026-02-29T00:00:00Z',
    '2026-02-30T00:00:00Z',
    '2026-04-31T00:00:00Z',
    '2026-13-01T00:00:00Z',
    '2026-00-10T00:00:00Z',
    '2026-11-29T24:00:00Z',
    '2026-11-29T23:59:60Z',
    '2026-11-29T12:00:00.Z',
    '2026-11-29T12:00:00.1234567890Z',
    '2026-11-29T12:00:00+24:00',
    '2026-11-29T12:00:00+01:60',
    '2026-11-29T12:00:00+0100',
    '+02026-11-29T12:00:00Z',
    '2026-11-29T12:00:00Z ',
    '2026-11-29T12:00:00Z\n',
  ])('refuses %j', (text) => {
    expect(refusalOf(() => parseInstant(text))).toBe('malformed_time');
  });
});

describe('parseTime', () => {
  it('reads a time, or a duration from now', () => {
    expect(parseTime('2026-11-29T12:00:00Z', 5)).toBe(NOW_MS);
    expect(parseTime('10m', NOW_MS)).toBe(NOW_MS + 600_000);
  });

  it.each(['2026-11-29 12:00Z', '2026-11-29 12:00:00 UTC', '2026-11-29 13:00:00 +0100', '2026-11-29 04:00:00-08'])(
    'reads %s',
    (text) => {
      expect(parseTime(text, 5)).toBe(NOW_MS);
    },
  );

  it('reads a date as its start in UTC', () => {
    expect(parseTime('2026-11-29', 5)).toBe(Date.UTC(2026, 10, 29));
  });

  it.each(['2026-11-29 12:00', '01/02/2026', '2026-02-30'])('does not guess what %s means', (text) => {
    expect(refusalOf(() => parseTime(text, 5))).toBe('malformed_time');
  });

  it('refuses times before 1970 and after 9999', () => {
    expect(parseTime('1970-01-01T00:00:00Z', NOW_MS)).toBe(0);
    expect(refusalOf(() => parseTime('1969-12-31T23:59:59Z', NOW_MS))).toBe('malformed_time');
    expect(parseTime('9999-12-31T23:59:59.999Z', NOW_MS)).toBe(Date.UTC(9999, 11, 31, 23, 59, 59, 999));
    expect(refusalOf(() => parseTime('9999-12-31T23:59:59-01:00', NOW_MS))).toBe('malformed_time');
    expect(refusalOf(() => parseTime('9000000d', NOW_MS))).toBe('malformed_time');
  });

  const instants = fc.integer({ min: 0, max: Date.UTC(9999, 11, 31, 23, 59, 59, 999) });

  it('reads back what encodeTime writes', () => {
    fc.assert(
      fc.property(instants, (atMs) => {
        expect(parseTime(encodeTime(atMs), NOW_MS)).toBe(atMs);
      }),
    );
  });

  it('gives the same result for every offset', () => {
    const offsets = fc.integer({ min: -1_439, max: 1_439 });
    fc.assert(
      fc.property(fc.integer({ min: 86_400_000, max: Date.UTC(9999, 11, 30) }), offsets, (atMs, minutes) => {
        const local = encodeTime(atMs + minutes * 60_000).slice(0, -1);
        const [h, m] = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60].map((n) =>
          String(n).padStart(2, '0'),
        );
        expect(parseTime(`${local}${minutes < 0 ? '-' : '+'}${h}:${m}`, NOW_MS)).toBe(atMs);
      }),
    );
  });

  it('refuses every truncation except to the date, and every extension', () => {
    fc.assert(
      fc.property(
        instants,
        fc.nat(22).filter((at) => at !== 10),
        fc.constantFrom('0', 'Z', ' ', '\n', '\0', '+'),
        (atMs, at, more) => {
          const text = encodeTime(atMs);
          expect(refusalOf(() => parseTime(text.slice(0, at), NOW_MS))).toBe('malformed_time');
          expect(refusalOf(() => parseTime(text + more, NOW_MS))).toBe('malformed_time');
        },
      ),
    );
  });

  it('throws no other error for any text', () => {
    fc.assert(
      fc.property(
        fc.oneof(fc.string(), fc.stringMatching(/^\d{1,6}[a-z]{1,2}$/), fc.stringMatching(/^[\d:TZ.+-]{0,32}$/)),
        (text) => {
          expect(['malformed_time', 'accepted']).toContain(refusalOf(() => parseTime(text, NOW_MS)));
        },
      ),
    );
  });
});
