/** The few BPF instructions that the diversion needs. The kernel verifies a program before it runs any of it. */

/** `r0` has results, `r1` to `r5` arguments, and a call keeps `r6` to `r9`. `r10` is the end of the stack. */
export type Register = `r${0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9 | 10}`;
type Operand = Register | number;

interface Instruction {
  readonly code: number;
  readonly to?: Register;
  readonly from?: number;
  /** A name is the target of a jump. */
  readonly offset?: number | string;
  readonly value?: number;
}

/** A string labels the next instruction. */
export type Code = readonly (Instruction | string)[];

const HELPERS = { map_lookup_elem: 1, sk_release: 86, sk_assign: 124 } as const;
const OPERATIONS = { '+=': 0x07, '|=': 0x47, '&=': 0x57, '<<=': 0x67, '>>=': 0x77, '=': 0xb7 } as const;
/** These compare 32 bits. */
const CONDITIONS = { '==': 0x16, '>': 0x26, '!=': 0x56, '<': 0xa6 } as const;
const LOADS = { 2: 0x69, 4: 0x61, 8: 0x79 } as const;
const OF_REGISTER = 0x08;

const numberOf = (register: Register): number => Number(register.slice(1));

function withOperand(code: number, to: Register, operand: Operand): Instruction {
  return typeof operand === 'number'
    ? { code, to, value: operand }
    : { code: code | OF_REGISTER, to, from: numberOf(operand) };
}

export function set(to: Register, operation: keyof typeof OPERATIONS, operand: Operand): Instruction {
  return withOperand(OPERATIONS[operation], to, operand);
}

export function load(to: Register, base: Register, offset: number, bytes: keyof typeof LOADS = 4): Instruction {
  return { code: LOADS[bytes], to, from: numberOf(base), offset };
}

/** Stores 32 bits. */
export function store(base: Register, offset: number, from: Register): Instruction {
  return { code: 0x63, to: base, from: numberOf(from), offset };
}

/** Turns a port from the order of the network into a number. */
export function swapPort(register: Register): Instruction {
  return { code: 0xdc, to: register, value: 16 };
}

export function jump(label: string): Instruction {
  return { code: 0x05, offset: label };
}

export function jumpIf(one: Register, is: keyof typeof CONDITIONS, other: Operand, label: string): Instruction {
  return { ...withOperand(CONDITIONS[is], one, other), offset: label };
}

export function call(helper: keyof typeof HELPERS): Instruction {
  return { code: 0x85, value: HELPERS[helper] };
}

/** Points `r0` at the entry with this key in the map with this descriptor, or jumps if there is none. */
export function lookUp(map: number, key: Register, missing: string): Code {
  return [
    store('r10', -4, key),
    // A map is loaded as a constant of 64 bits, which takes two instructions.
    { code: 0x18, to: 'r1', from: 1, value: map },
    { code: 0 },
    set('r2', '=', 'r10'),
    set('r2', '+=', -4),
    call('map_lookup_elem'),
    { code: 0x15, to: 'r0', offset: missing },
  ];
}

export function exit(result: Operand): Code {
  return [set('r0', '=', result), { code: 0x95 }];
}

export function assemble(code: Code): Buffer {
  const instructions = [] as Instruction[];
  const labels = new Map<string, number>();
  for (const one of code)
    if (typeof one === 'string') labels.set(one, instructions.length);
    else instructions.push(one);
  const bytes = Buffer.alloc(8 * instructions.length);
  for (const [at, { code: operation, to = 'r0', from = 0, offset = 0, value = 0 }] of instructions.entries()) {
    const target = typeof offset === 'string' ? labels.get(offset) : at + 1 + offset;
    if (target === undefined) throw new TypeError(`no label ${offset}`);
    bytes.writeUInt8(operation, 8 * at);
    bytes.writeUInt8((from << 4) | numberOf(to), 8 * at + 1);
    bytes.writeInt16LE(target - at - 1, 8 * at + 2);
    bytes.writeInt32LE(value | 0, 8 * at + 4);
  }
  return bytes;
}
